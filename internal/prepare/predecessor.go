package prepare

import (
	"context"
	"slices"

	"convoy/data"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/classnames"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/job"
)

// A Predecessor is a model that Convoy has trained, and that a job starts from. The job's result will probably take
// its place. The zero value stands for other weights.
type Predecessor struct {
	outputs    cautions.Outputs
	unfinished notice.List
	decision   job.EarlierDecision // zero if the model has no threshold
}

// PredecessorAt describes the model of a run's folder, or in a file. It returns the zero value for other programs' files.
func PredecessorAt(ctx context.Context, path string) Predecessor {
	var finder runs.Finder
	defer func() { _ = finder.Close() }() // it has connected to no cluster
	if !runs.IsFolder(path) {
		return predecessorIn(ctx, nil, path, path)
	}
	run, err := finder.Run(ctx, platform.Operand(path))
	if err != nil {
		return Predecessor{}
	}
	file, err := run.Model(ctx, false)
	if err != nil {
		return Predecessor{}
	}
	return predecessorIn(ctx, run, file, path)
}

// predecessorIn reads a model's file. run may be nil.
func predecessorIn(ctx context.Context, run runs.Run, file, name string) Predecessor {
	t, err := scoring.Open(file)
	if err != nil {
		return Predecessor{}
	}
	p := Predecessor{unfinished: unfinished(ctx, run, t, name, "unfinished_weights", "The initial weights")}
	p.outputs = cautions.OutputsOf(t)
	if other := runmodel.OtherCalibrated(t); other != nil && other.Threshold() != nil { // the user has not calibrated the run again yet
		t = other
	}
	if t.Threshold() != nil || t.AwaitsThreshold() {
		p.decision = job.EarlierDecision{Decision: t.Aim(), Positive: t.PositiveName()}
	}
	return p
}

// unfinished returns the cautions that a model's training was not complete, for a job that learns from it. They get
// a name of their own, because they do not hold for the job's model. role begins their text.
func unfinished(ctx context.Context, run runs.Run, t *scoring.Network, name, kind, role string) (found notice.List) {
	for _, c := range runmodel.Cautions(ctx, run, t, name, false) {
		if c.Kind == cautions.UnfinishedTraining || c.Kind == cautions.StaleCalibration && t.Adjusted() {
			n := c.Notice()
			n.Name, n.Text = kind, role+": "+n.Text
			found.Add(n)
		}
	}
	return found
}

// Losses returns the cautions about what a model that is trained on a set will lack of its predecessor. It returns
// none if the set is of another task.
func (p Predecessor) Losses(ctx context.Context, set *data.Set) notice.List {
	m := set.Manifest
	if !p.isUpdatedBy(m) {
		return nil
	}
	found := cautions.Replacing(ctx, p.outputs, cautions.Outputs{Kind: m.Kind(), Names: m.NamesOfClasses()}, func() *data.Set { return set })
	return found.Without(cautions.LostThreshold) // the job keeps the threshold's aim, or the user has dropped it
}

// isUpdatedBy reports whether a model that is trained on the set m has the predecessor's task.
func (p Predecessor) isUpdatedBy(m data.Manifest) bool {
	update := cautions.Outputs{Kind: m.Kind(), Names: m.NamesOfClasses()}
	sharesByChance := classnames.Numbers(update.Names...) && m.ClassNames == nil && len(update.Names) != len(p.outputs.Names)
	return update.Shares(p.outputs) && !sharesByChance
}

// compareWithPredecessor tells what the job's model will lack of the one that it starts from.
func (p *preparation) compareWithPredecessor(ctx context.Context) (err error) {
	if g := p.weights; g != nil {
		p.tell(slices.Concat(g.predecessor.unfinished, g.predecessor.Losses(ctx, p.Set))...)
		p.resolution.Facts.EarlierDecision, err = g.predecessor.earlierDecision(p.File, p.Set.Manifest)
	}
	return err
}
