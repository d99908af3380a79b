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

	// A visitor waits for each export and report, and they do not repeat by themselves, so their pauses are shorter.
	filesFactor = 10

	keepModel = time.Minute
)

var errResting = errors.New("the time for drawings is used up")

// A painter draws and evaluates networks, one at a time and on one thread. In a process that has more
// urgent work, it takes only a bounded share of the time and the memory.
type painter struct {
	dedicated bool // see Page.Dedicate

	mu sync.Mutex
	// Each has its own account, because one evaluation costs as much as many drawings.
	drawingsPaid, examinationsPaid, photosPaid, factsPaid, filesPaid time.Time
	loaded                                                           download
	forget                                                           *time.Timer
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

// borrow lends the painter's turn and its memory to work that loads a model by itself, unless fits returns an error.
func (p *painter) borrow(ctx context.Context, fits, work func() error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := cmp.Or(ctx.Err(), fits()); err != nil {
		return err
	}
	began := time.Now()
	debt := max(p.filesPaid.Sub(began), 0)
	if debt > maxCredit && !p.dedicated {
		return errResting
	}
	defer func() { p.filesPaid = began.Add(debt + filesFactor*time.Since(began)) }()
	p.loaded = download{} // never two in memory
	return work()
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

// A footprint says what a job's network needs. It follows from the recipe, so the painter can refuse a network
// before its download.
type footprint struct {
	bytes   int64 // of a checkpoint, the activations and the examples
	weights int64 // bytes of one copy
	macs    int   // of an example
	room    int64 // bytes that the page may take in a coordinator
}

func footprintOf(j *api.JobStatus) (footprint, error) {
	r, err := job.ParseRecipe([]byte(j.Recipe))
	if err != nil {
		return footprint{}, err
	}
	net, err := models.ForRecipe(r)
	if err != nil {
		return footprint{}, err
	}
	pass := net.Memory(scoring.SamplesAtOnce, 1)
	state := pass.Parameters * (1 + len(optim.RuleFor(r).Slots()))
	examples := scoring.MaxSamples * (r.Data.Channels*r.Data.Height*r.Data.Width + 4*net.Input().Len())
	need, err := models.NeedOf(r)
	// Jobs together leave a fifth of the memory, and a single one may leave less.
	room := min(host.Memory()/8, host.Memory()-need.CoordinatorFor(1))
	return footprint{int64(state + pass.Activations + examples), int64(pass.Parameters), net.MACs(), room}, err
}

// checkSize returns an error unless the painter can draw and evaluate a job's network.
func (p *painter) checkSize(j *api.JobStatus) error {
	switch f, err := footprintOf(j); {
	case err != nil:
		return err
	case p.dedicated:
		return host.Afford("examining the network", f.bytes, "open the page on another machine")
	case f.bytes > min(maxModelBytes, f.room) || f.macs > maxMACs:
		return tooLargeToExamine(j, "the network is too large")
	}
	return nil
}

func tooLargeToExamine(j *api.JobStatus, why string) error {
	return refusal(codes.FailedPrecondition, "%s to examine beside the training: do that on your machine with `coordinator job report %s -o run.html`", why, j.Job)
}

// checkConversion returns an error unless a job's network fits into memory together with the copies that an export
// makes. maxModelBytes does not apply, because the memory is free again when the file is written. The error names
// the work with a verb, and a command that does it elsewhere.
func (p *painter) checkConversion(j *api.JobStatus, verb, command string) error {
	f, err := footprintOf(j)
	switch bytes := f.bytes + scoring.ExportCopies*f.weights; {
	case err != nil:
		return err
	case p.dedicated:
		return host.Afford("converting the network", bytes, "open the page on another machine")
	case bytes > f.room:
		need, have := host.BytesApart(bytes, max(0, f.room))
		return refusal(codes.FailedPrecondition, "the page needs %s of memory to %s this model, and may take only %s beside the training: do that on your machine with `%s`",
			need, verb, have, command)
	}
	return nil
}
