// Package auto chooses the network of a job whose model is auto.
//
// The candidates are two pretrained backbones, and the fast network that an effort trains from scratch. Each is
// cross-validated on a stratified sample of the training images. A backbone gets a linear probe on its frozen
// features, and the fast network is trained on halves of the sample. The candidate with the lowest expected
// error wins. The resolver then turns the job into an ordinary one with that network (job/rules_auto.go).
//
// The choice is a pure function of the job's keys and its training split. It does not depend on the test
// images, apart from their share in how the set is stored, such as in grey or in colour. Nor does it depend on the
// job's seed, the threads, a clock, or on what could be downloaded: a trial that cannot run is an
// error. docs/reference/studies.md has the experiments that chose the numbers.
//
// # Files
//
//	candidates.go  the table of candidates, and the budget that sets their input sizes
//	sample.go      the images on which they are compared
//	trial.go       the cross-validation of one candidate
//	decide.go      the winner, from the scores
package auto

import (
	"context"
	"errors"
	"strings"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/prepare/resolve"
	"convoy/internal/system/failure"
	"convoy/internal/text/layout"
	"convoy/job"
	"convoy/nn"
)

// A Chooser compares the candidates for jobs. It remembers its trials, so the jobs of a sweep share them.
// Its calls must not overlap.
type Chooser struct {
	// Prepare completes the job of a trial on a sample, and loads its weights.
	Prepare func(ctx context.Context, f job.File, sample *core.Set) (Prepared, error)
	// Threads is the number of threads of a trial, at least 1.
	Threads int
	// Device, if not nil, computes the trials in place of the CPU. DeviceNote is then told why one has left it.
	Device     nn.Device
	DeviceNote func(message string)
	// FeatureCache is a folder in which the probes leave their features for the job and for later trials, or "".
	FeatureCache string
	// Progress follows the trials. It may be nil.
	Progress core.Progress

	samples map[digest.Sum]*sample // by the manifest of the whole set
}

// Prepared is the job of a trial, with the jobs of its folds if it needs some.
type Prepared struct {
	crossval.FoldJob
	Folds []crossval.FoldJob
}

// ForReading returns the resolution by which to read the images of a job for Choose. It is that of the first
// candidate, whose trial takes the longest. If that one wins, the job keeps the set and the features. The other
// trials take the photos as they are stored for it, even if their own jobs store slightly larger ones.
func ForReading(typed job.File) resolve.Resolution {
	r := resolve.NewResolution(typed)
	candidatesFor(typed)[0].enter(&r)
	return r
}

// Choose returns the network of a job, and the comparison that it has won. read is the result of
// ForReading, with the facts about the set.
func (c *Chooser) Choose(ctx context.Context, typed job.File, read resolve.Resolution, set *core.Set) (jobfacts.Choice, *api.ModelChoice, error) {
	s, err := c.sampleOf(ctx, set)
	if err != nil {
		return jobfacts.Choice{}, nil, err
	}
	all := candidatesFor(typed)
	var misfits []error
	for _, k := range all {
		if k.fitBudget(typed, s); k.excluded != "" {
			continue
		}
		if err := k.resolve(typed, read, set.Manifest, s); err != nil {
			k.excluded, misfits = "it does not fit the job: "+causeOf(typed, err), append(misfits, err)
		}
	}
	entrants := lists.Where(all, func(k *candidate) bool { return k.excluded == "" })
	if len(entrants) == 0 { // fitBudget leaves at least one, so that has an error
		return jobfacts.Choice{}, nil, failure.Usage(misfits[0])
	}
	m := metricFor(typed, set.Manifest)
	if len(entrants) > 1 && s.set != nil {
		if err := c.tryAll(ctx, entrants, s, m); err != nil {
			return jobfacts.Choice{}, nil, err
		}
	}
	winner, reason := decide(entrants, s, m)
	rows := lists.Map(all, func(k *candidate) *api.Candidate { return k.row(k == winner) })
	return winner.Choice, &api.ModelChoice{Effort: uint32(effortOf(typed)), Metric: m.Name, Candidates: rows, Reason: reason}, nil
}

// maxCauseWidth limits the text of an error in the comparison, which travels with the job.
const maxCauseWidth = 300

// causeOf returns the text of an error about a job, without the position of its model in front.
func causeOf(typed job.File, err error) string {
	return layout.Cut(strings.TrimPrefix(err.Error(), typed.At("")+": "), maxCauseWidth)
}

// tryAll gives the candidates their scores. One whose training diverges gets none, but one must have a score.
func (c *Chooser) tryAll(ctx context.Context, entrants []*candidate, s *sample, m metric) (err error) {
	for i, k := range entrants {
		k.score, err = c.try(ctx, k, s, m, func(soFar score) bool { return isHopeless(k, soFar, entrants[:i], s, m) })
		if errors.Is(err, crossval.ErrDiverged) {
			k.excluded = "its training on the sample has diverged"
		} else if err != nil {
			return err
		}
	}
	if scored(entrants) == nil {
		return errors.New("the training of every candidate has diverged on the sample: check the images and the targets with `coordinator data check`")
	}
	return nil
}
