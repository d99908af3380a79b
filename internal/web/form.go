package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/zoo"
	"convoy/job"
)

const firstJob = "model: lenet-relu\ndata: digits\nepochs: 3\noptimizer:\n  lr: 0.2\n"

// A starter is a job file that the form offers.
type starter struct {
	Parameter     string // of the form's address
	Title, Remark string
	file          string // in which {data} stands for the name of a data set
	weights       string // those that it needs, as `model fetch` names them, or ""
}

var starters = []starter{
	{
		"auto", "a network that Convoy chooses", " (it compares a few when you submit the job, which takes up to a minute)",
		"model: auto\neffort: 1\ndata: {data}\n", jobfacts.AutoModel,
	},
	{"pretrained", "pretrained weights", "", "model:\n  name: " + zoo.DefaultPretrainedModel + "\n  pretrained: true\ndata: {data}\n", zoo.DefaultPretrainedModel},
	{"effort", "a fast network from scratch", "", "model:\n  pretrained: false\ndata: {data}\neffort: 2\n", ""},
	{"digits", "LeNet on digits", "", firstJob, ""},
}

// draft is the form for a job. assets/form.js keeps its text and submits it.
type draft struct {
	*visit
	ID       string // makes a double click submit only one job
	File     string
	Starters []starter   // that the visitor can submit
	Sets     []setChoice // likewise, the built-in one first
	Unusable string      // why the data set of the repeated job cannot be used, or ""

	held    prepare.HeldSets
	repeats *api.JobStatus // the job that the query names, or nil
}

// A setChoice is a data set in the form's list.
type setChoice struct {
	Name, Title string // Name is for a job file
	used        int64  // when, in Unix nanoseconds
}

var errNoSubmit = refusal(codes.PermissionDenied, "this page takes no jobs: it is only for watching, or belongs to one run")

// form offers a first job, a starter, or the file of the job that the query names.
func (v *visit) form() view {
	if !v.MaySubmit() {
		v.Static = true
		return v.failed(errNoSubmit)
	}
	if v.streamed { // an update leaves the text alone
		return v.newDraft().view()
	}
	v.ctx = context.WithoutCancel(v.ctx) // so the text cannot come later
	d := v.newDraft()
	d.ID, d.File = rand.Text(), firstJob
	lastUsed := slices.MaxFunc(d.Sets, func(a, b setChoice) int { return cmp.Compare(a.used, b.used) })
	for _, s := range starters {
		if v.Query.Has(s.Parameter) {
			d.File = strings.Replace(s.file, "{data}", strconv.Quote(lastUsed.Name), 1)
		}
	}
	if d.repeats != nil {
		d.File = d.repeats.JobFile
	}
	return d.view()
}

// newDraft returns a form without a text.
func (v *visit) newDraft() draft {
	d := draft{visit: v, held: v.heldSets()}
	d.Sets, d.Starters = choicesAmong(d.held), lists.Where(starters, func(s starter) bool { return v.hasWeights(s.weights) })
	if id := v.Query.Get("job"); id != "" {
		d.repeats = v.status(id)
	}
	if d.repeats == nil || v.Problem != nil || v.Pending {
		return d
	}
	if set := dataOf(d.repeats); !core.Builtin(set.Name) {
		switch held := lists.Find(d.held, func(s *api.SetUsage) bool { return s.Manifest == set.Manifest }); {
		case held == nil:
			d.Unusable = "The data set of this job was deleted. Choose another one from the list."
		case held.Unreadable:
			d.Unusable = "The data set of this job belongs to another user. Choose one of yours from the list."
		}
	}
	return d
}

func (d draft) view() view { return view{"New job", d, []string{"submit"}} }

// Address is where the form is posted.
func (d draft) Address() string { return strings.TrimSuffix("submit"+d.With(), "?") }

// Limit is the size of the largest form in bytes.
func (draft) Limit() int { return maxFormBytes }

// LacksWeights reports whether some starters are left out.
func (d draft) LacksWeights() bool { return len(d.Starters) < len(starters) && !d.Pending }

// heldSets returns the cluster's data sets, as the visitor sees them.
func (v *visit) heldSets() prepare.HeldSets {
	return ask(v, &v.page.sets, fmt.Sprint(v.Visitor.Role, " ", v.Visitor.Name), nil, func(ctx context.Context) (prepare.HeldSets, time.Duration, error) {
		sets, err := prepare.ListHeldSets(ctx, v.page.cluster)
		return sets, 0, err
	})
}

// choicesAmong names a data set by its digest if its name has several versions.
func choicesAmong(held prepare.HeldSets) []setChoice {
	choices, offered := []setChoice{{Name: job.BuiltinDataSet, Title: job.BuiltinDataSet + " (built in)"}}, held.Offered()
	versions := map[string]int{}
	for _, s := range offered {
		versions[s.Name]++
	}
	for _, s := range offered {
		c, facts := setChoice{Name: s.Name, used: s.UsedUnixNanos}, []string{text.NumberOf(int(s.Examples), "image"), host.Bytes(s.Bytes)}
		if s.ValidationShare > 0 {
			facts = append(facts, "with a validation split")
		}
		if versions[s.Name] > 1 {
			c.Name = text.Short(s.Manifest)
			facts = append(facts, text.If(s.Folds > 0, "in folds, ")+c.Name, "uploaded "+text.Local(s.UploadedUnixNanos))
		}
		c.Title = fmt.Sprintf("%s (%s)", s.Name, strings.Join(facts, ", "))
		choices = append(choices, c)
	}
	return choices
}

// hasWeights reports whether the form can load the weights of a starter. A coordinator has only those in the cache
// of its machine.
func (v *visit) hasWeights(name string) bool {
	if name == "" || v.page.Downloads {
		return true
	}
	cached, err := v.page.weights.get(v.ctx, name, nil, func(ctx context.Context, _ bool) (bool, time.Duration, error) {
		if _, err := (prepare.Opener{Offline: true}).FetchWeights(ctx, []string{name}); err != nil {
			return false, time.Minute, nil
		}
		return true, time.Hour, nil // the check reads the whole file
	})
	v.note(err)
	return cached
}
