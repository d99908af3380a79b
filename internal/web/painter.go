package web

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
	"convoy/optim"
)

const (
	maxModelBytes = 256 << 20 // of a checkpoint, the activations and the examples
	maxMACs       = 2e9       // of an example

	// These values limit the CPU time spent on drawing. A drawing incurs a pause of restFactor times
	// its duration. A drawing that a visitor requests may start before earlier pauses are over. An
	// automatic refresh must wait, and uses followFactor, because an open page requests refreshes as
	// long as the job runs.
	restFactor   = 50
	followFactor = 200
	maxCredit    = 10 * time.Minute

	// A dedicated process limits only its automatic refreshes: the job may train on the same machine.
	dedicatedFactor = 10

	keepModel = time.Minute
)

var errResting = errors.New("the time for drawings is used up")

// A painter draws and evaluates networks, one at a time and on one thread. In a process that has more
// urgent work, it takes only a bounded share of the time and the memory.
type painter struct {
	dedicated bool // see Page.Dedicate

	mu sync.Mutex
	// Each has its own account, because one evaluation costs as much as many drawings.
	drawingsPaid, examinationsPaid, photosPaid, factsPaid time.Time
	loaded                                                download
	forget                                                *time.Timer
}

func (p *painter) paint(ctx context.Context, c runs.Reader, j *api.JobStatus, layer string, chosen int, following bool) (d *drawing, err error) {
	err = p.work(ctx, c, j, &p.drawingsPaid, following, func() (err error) {
		d, err = p.loaded.draw(ctx, c, layer, chosen)
		return err
	})
	return d, err
}

func (p *painter) examine(ctx context.Context, c runs.Reader, j *api.JobStatus, of subject, within effort, following bool) (x *examination, err error) {
	err = p.work(ctx, c, j, &p.examinationsPaid, following, func() (err error) {
		x, err = p.loaded.examine(ctx, c, j, of, within)
		return err
	})
	if errors.Is(ctx.Err(), context.Canceled) && err != nil { // the visitor has left
		err = errResting
	}
	return x, err
}

// work loads a job's newest checkpoint and calls do, if an account allows it.
func (p *painter) work(ctx context.Context, c runs.Reader, j *api.JobStatus, paid *time.Time, following bool, do func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	debt := max(paid.Sub(began), 0)
	if p.dedicated && !following {
		debt = 0
	}
	if debt > maxCredit || following && debt > 0 {
		return errResting
	}
	if err := cmp.Or(ctx.Err(), p.checkSize(j)); err != nil {
		return err
	}
	defer p.forgetLater()
	if err := p.loaded.renew(ctx, c, j, false); err != nil {
		*paid = began.Add(debt + restFactor*min(time.Since(began), time.Second)) // it has mostly waited
		return err
	}
	factor := time.Duration(restFactor)
	if p.dedicated {
		factor = dedicatedFactor
	} else if following {
		factor = followFactor
	}
	defer func() { *paid = began.Add(debt + factor*time.Since(began)) }()
	return do()
}

// lifeOf returns how long the result of a painter's work holds.
func lifeOf(err error) time.Duration {
	switch {
	case errors.Is(err, errResting):
		return 0
	case err != nil:
		return seldom
	}
	return 24 * time.Hour
}

// forgetLater frees the model unless another drawing follows soon.
func (p *painter) forgetLater() {
	if p.forget != nil {
		p.forget.Stop()
	}
	p.forget = time.AfterFunc(keepModel, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.loaded = download{}
	})
}

// checkSize needs only the recipe, so it can refuse a network before its download.
func (p *painter) checkSize(j *api.JobStatus) error {
	r, err := job.ParseRecipe([]byte(j.Recipe))
	if err != nil {
		return err
	}
	net, err := models.ForRecipe(r)
	if err != nil {
		return err
	}
	pass := net.Memory(scoring.SamplesAtOnce, 1)
	state := pass.Parameters * (1 + len(optim.RuleFor(r).Slots()))
	examples := scoring.MaxSamples * (r.Data.Channels*r.Data.Height*r.Data.Width + 4*net.Input().Len())
	bytes := int64(state + pass.Activations + examples)
	if p.dedicated {
		return host.Afford("examining the network", bytes, "open the page on another machine")
	}
	need, err := models.NeedOf(r)
	if err != nil {
		return err
	}
	// Jobs together leave a fifth of the memory, and a single one may leave less.
	room := min(maxModelBytes, host.Memory()/8, host.Memory()-need.CoordinatorFor(1))
	if bytes > room || net.MACs() > maxMACs {
		return refusal(codes.FailedPrecondition,
			"the network is too large to examine beside the training: do that on your machine with `coordinator job report %s -o run.html`", j.Job)
	}
	return nil
}
