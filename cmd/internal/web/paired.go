package web

import (
	"context"
	"errors"
	"slices"
	"time"

	"convoy/api"
	"convoy/client/runs"
	"convoy/data"
	"convoy/data/core"
	"convoy/internal/system/platform"
	"convoy/scoring"
	"convoy/train/gather"
)

// pairedView is the paired test of two jobs, as `model compare` makes it.
type pairedView struct {
	Old, New *api.JobStatus
	Test     *pairedTest
	Note     string // why it may be missing
	ByFolds  bool   // the command can pair the jobs' held-out answers, although the page cannot
}

type pairedTest struct {
	scoring.Changes
	Split string // for people
	Of    int    // examples; a sample has fewer
}

// Command returns the command that compares the jobs by their folds, or else on any images.
func (p pairedView) Command() string {
	args := []string{"model", "compare", platform.Operand(p.Old.Job), platform.Operand(p.New.Job)}
	if !p.ByFolds {
		args = append(args, "--data", "FOLDER")
	}
	return platform.Coordinator(args...)
}

// paired returns nil unless there are two jobs whose data the visitor may see.
func (v *visit) paired(jobs []*api.JobStatus) *pairedView {
	if len(jobs) != 2 || !v.MaySee(jobs[0].Owner) || !v.MaySee(jobs[1].Owner) {
		return nil
	}
	p := &pairedView{Old: jobs[0], New: jobs[1]}
	if p.New.SubmittedUnixNanos < p.Old.SubmittedUnixNanos {
		p.Old, p.New = p.New, p.Old
	}
	switch {
	case p.Old.Phase != api.Phase_PHASE_FINISHED || p.New.Phase != api.Phase_PHASE_FINISHED:
		p.Note = "A paired test needs two finished jobs."
	case dataOf(p.Old).Manifest != dataOf(p.New).Manifest:
		p.Note = "The jobs have different data sets, and each is scored on its own images and labels. So corrected labels alone can raise the figures below."
		p.ByFolds = run{JobStatus: p.Old}.CrossValidates() && run{JobStatus: p.New}.CrossValidates()
	case slices.ContainsFunc(runs.CautionsOf(jobs...), runs.Caution.IsLeak):
		p.Note = "Some held-out images depend on the training, so a paired test needs the folder of the images to leave them out."
	case dataOf(p.Old).Untested():
		p.Note = v.withoutHeldOut(p.Old)
	}
	if p.Note != "" {
		return p
	}
	var err error
	older, newer := p.Old, p.New
	p.Test, err = v.page.pairs.get(v.ctx, identity(older)+"\n"+identity(newer), nil, func(ctx context.Context, _ *pairedTest) (*pairedTest, time.Duration, error) {
		test, err := v.page.painter.compare(ctx, runs.Only(ctx, v.page.reader, older.Job), runs.Only(ctx, v.page.reader, newer.Job), older, newer)
		return test, lifeOf(err), err
	})
	if _, pending := errors.AsType[pendingError](err); pending || errors.Is(err, errResting) {
		v.Pending, p.Note = v.Pending || pending, "Comparing the answers…"
	} else if err != nil {
		p.Note = "There is no paired test: " + err.Error() + "."
	}
	return p
}

// compare tests two finished jobs with the same data set on its test examples, or else by their folds.
func (p *painter) compare(ctx context.Context, ofOld, ofNew runs.Reader, older, newer *api.JobStatus) (*pairedTest, error) {
	test, split := &pairedTest{Split: "test", Of: dataOf(newer).Test}, data.Test
	if dataOf(newer).Untested() {
		test.Split, test.Of, split = "held-out", dataOf(newer).Labelled(), data.Train
	}
	within, readers, jobs := atRest, [2]runs.Reader{ofOld, ofNew}, [2]*api.JobStatus{older, newer}
	within.most = min(within.most, max(1, maxAnswers/dataOf(newer).Classes)) // more would have no outcomes
	var set *data.Set
	var both [2]scoring.Evaluation
	evaluate := func(i, sample int) error {
		return p.work(ctx, readers[i], jobs[i], &p.examinationsPaid, false, func() (err error) {
			if set, err = p.loaded.set(ctx, readers[i]); err == nil {
				both[i], err = p.loaded.evaluate(ctx, readers[i], jobs[i], set, scoring.EvalOptions{Split: split, Most: sample}, within)
			}
			return err
		})
	}
	for i := range both {
		if err := evaluate(i, 0); err != nil {
			return nil, err
		}
	}
	for i := range both {
		if fewer := both[1-i].Examples; fewer < both[i].Examples { // both need the same sample
			if err := evaluate(i, fewer); err != nil {
				return nil, err
			}
		}
	}
	groups, err := groupsOf(ctx, ofNew, newer, set, split)
	if err != nil {
		return nil, err
	}
	var ok bool
	if test.Changes, ok = scoring.CompareEvaluations(set.Manifest, both[0], both[1], groups); !ok {
		return nil, errors.New("the examples are too many for this page")
	}
	return test, nil
}

// groupsOf returns which examples of a job's split depend on each other.
func groupsOf(ctx context.Context, from runs.Reader, j *api.JobStatus, set *data.Set, split string) (core.Groups, error) {
	run := runs.RunOf(ctx, from, j)
	if run == nil {
		return core.Groups{}, errors.New("the groups of the images are not known")
	}
	groups, lost, err := gather.Opener{}.GroupsOfRun(ctx, run, dataOf(j), set)
	if lost {
		err = errors.New("the groups of the images are not stored with the job")
	}
	if err != nil {
		return groups, err
	}
	return core.WithDuplicates(ctx, set, groups, split)
}
