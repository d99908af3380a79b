package evaluate

import (
	"cmp"
	"context"
	"math"
	"slices"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
)

const nameImages = "name the images with --data: a folder of new photos, or the training folder after it has grown"

// WhyNotPaired says why CompareRuns cannot compare the models of two jobs, or returns "". Each status may be nil.
func WhyNotPaired(older, newer *api.JobStatus) string {
	switch {
	case older == nil || newer == nil:
		return "a model outside its run has no test images"
	case older.Phase != api.Phase_PHASE_FINISHED || newer.Phase != api.Phase_PHASE_FINISHED:
		return "it needs two finished runs"
	case !runs.SameExamples(older, newer):
		return "the runs were scored on different images or labels"
	case slices.ContainsFunc(cautions.OfJobs(older, newer), cautions.Caution.IsLeak):
		return "some held-out images of the runs depend on their training"
	}
	return ""
}

// NeedFolder reports whether Compare pairs the images of two jobs by their folder, if it is given no images. It does so
// if either job has folds, or if both have read one folder but hold out other labels, because they applied other
// corrections. Each status may be nil.
func NeedFolder(hasFolds bool, older, newer *api.JobStatus) bool {
	a, b := cautions.FactsOfJob(older).Source(), cautions.FactsOfJob(newer).Source()
	differInCorrections := a.Dir == b.Dir && a.Corrected != b.Corrected && !runs.SameExamples(older, newer)
	return cmp.Or(a.Dir, b.Dir) != "" && (hasFolds || differInCorrections)
}

// CompareRuns compares the models of two runs that have held out the same images. It scores them by the labels that the
// runs have stored, and by the corrections that were made since. It reads no image files. With the corrections none in
// e.Reading it reads no folder at all, so a server may call it for any job.
func (e Evaluator) CompareRuns(ctx context.Context, older, newer Model) (*Comparison, error) {
	r := newComparison(older.inItsRun(), newer.inItsRun())
	jobs := []*api.JobStatus{r.Older.status(ctx), r.Newer.status(ctx)}
	if !slices.Contains(jobs, nil) {
		jobs = runs.WithExampleDigests(ctx, jobs, func(i int) runs.Reader { return r.Both()[i].Run.Reader() })
	}
	if why := WhyNotPaired(jobs[0], jobs[1]); why != "" {
		return nil, failure.Usagef("there is no comparison on the runs' own images, because %s; %s", why, nameImages)
	}
	most := math.MaxInt
	for _, m := range r.Both() {
		if err := e.openHeldOut(ctx, m); err != nil {
			return nil, err
		}
		if about := m.Images.Manifest; m.known == nil && e.MaxImages != nil {
			most = min(most, e.MaxImages(m.Network, about, core.SampleSplit(about)))
		}
	}
	if !haveSameOrder(r.Older.Images.Manifest, r.Newer.Images.Manifest) {
		return nil, failure.Usagef("the runs have stored other splits or classes; %s", nameImages)
	}
	err := e.correctBoth(ctx, r.Older, r.Newer)
	if err != nil {
		return nil, err
	}
	if r.images, err = e.storedImages(ctx, r.Newer.Model, most); err != nil {
		return nil, err
	}
	return r, e.test(ctx, r)
}

// correctBoth gives the stored sets of two contenders the corrections that were made since their runs. It is an error
// if their held-out images then have different labels, as when each run has its own table.
func (e Evaluator) correctBoth(ctx context.Context, older, newer *Contender) (err error) {
	for _, m := range []*Contender{older, newer} {
		if m.Images, err = e.Opener.Like(ctx, m.Run).Amended(ctx, m.Images, e.Reading); err != nil {
			return err
		}
		e.Opener.Notify = nil // the note would be the same
	}
	split := core.SampleSplit(newer.Images.Manifest)
	same := haveSameOrder(core.AmendedManifest(older.Images), core.AmendedManifest(newer.Images))
	const unchanged = core.Excluded - 1
	for i := range newer.Images.Manifest.Len(split) {
		same = same && core.LabelOf(older.Images, split, i, unchanged) == core.LabelOf(newer.Images, split, i, unchanged)
	}
	if !same {
		return failure.Usagef("the runs' images have different corrections: name one table for both with --corrections, or %s", nameImages)
	}
	return nil
}

// haveSameOrder reports whether two sets with the same held-out images have them in one split, and number their classes alike.
func haveSameOrder(a, b data.Manifest) bool {
	sameSplit := core.SampleSplit(a) == core.SampleSplit(b) && a.Len(core.SampleSplit(a)) == b.Len(core.SampleSplit(b))
	return sameSplit && slices.Equal(a.NamesOfClasses(), b.NamesOfClasses()) && slices.EqualFunc(a.LabelSets, b.LabelSets, slices.Equal)
}

// openHeldOut gives a contender the data set of its run, and the scores that the run has stored.
func (e Evaluator) openHeldOut(ctx context.Context, m *Contender) (err error) {
	if m.Images, err = runs.SetOf(ctx, m.Run.Reader(), m.Network.Recipe.Data); err != nil {
		return err
	}
	about := m.Images.Manifest
	if about.Test > 0 {
		for i, scores := range e.StoredScores(ctx, m.Model, data.Test) {
			if m.known == nil {
				m.known = map[scoring.Position][]float32{}
			}
			m.known[scoring.Position{Split: data.Test, Index: i}] = scores
		}
		return nil
	}
	h, err := runs.HeldOutOf(ctx, m.Run, m.Network)
	if err != nil {
		return err
	} else if h == nil {
		return failure.Usagef("all images have trained %s, and no folds answer for these weights; %s", m.Name, nameImages)
	}
	indices := make([]int, about.Labelled())
	for i := range indices {
		indices[i] = i
	}
	return m.takeFolds(h, about, data.Train, indices)
}

// StoredScores returns the scores that a run's folder has kept for the validation or test split of m.Images, which
// must be the run's own set. It returns nil unless they are those of the network, which is the run's final one.
func (e Evaluator) StoredScores(ctx context.Context, m Model, split string) [][]float32 {
	s := m.status(ctx)
	if s.GetPhase() != api.Phase_PHASE_FINISHED || s.Digest != m.Network.Digest.String() {
		return nil
	}
	local, recorded, about := runs.LocalRun(ctx, m.Run.Reader(), m.Run.ID()), s.Test(), m.Images.Manifest
	if split == data.Val {
		recorded = s.Validation
	}
	if local == nil || recorded == nil {
		return nil
	}
	scores := local.Scores(split, about.Len(split), about.Classes)
	if scores == nil {
		return nil
	}
	// Only the loss tells whether the scores belong to these weights.
	check, err := m.Network.Evaluate(ctx, e.Pool, m.Images, scoring.EvalOptions{Split: split, Given: scores})
	if err != nil || math.Abs(check.Loss()-recorded.Loss) > 1e-9*recorded.Loss {
		return nil
	}
	return scores
}

// storedImages returns the held-out images of a run's own set, or a sample of them that is spread evenly.
func (e Evaluator) storedImages(ctx context.Context, m Model, most int) (images comparedImages, err error) {
	set := m.Images
	images = comparedImages{split: core.SampleSplit(set.Manifest), classNames: core.AmendedManifest(set).NamesOfClasses(), stored: true}
	images.files, _ = set.Files(images.split) // an earlier release has not stored them
	all := set.Manifest.Len(images.split)
	for i := range min(most, all) {
		if at := (scoring.Position{Split: images.split, Index: i * all / min(most, all)}); core.LabelOf(set, at.Split, at.Index, 0) != core.Excluded {
			images.positions = append(images.positions, at)
		}
	}
	if images.positions == nil {
		return images, failure.Usagef("the corrections exclude all held-out images of the runs: add --corrections none, or %s", nameImages)
	}
	images.sampled = most < all
	var lost bool
	switch images.groups, lost, err = e.Opener.GroupsOfRun(ctx, m.Run, m.Network.Recipe.Data, set); {
	case err != nil:
		return images, err
	case lost:
		return images, failure.Usagef("the groups of the images are not stored with %s; %s", m.Name, nameImages)
	}
	err = images.findUnits(ctx, set)
	return images, err
}
