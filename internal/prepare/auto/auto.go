// Package auto chooses the network of a job whose model is auto, and validates the defaults of fine-tuning.
//
// The candidates are two pretrained backbones, and the fast network that an effort trains from scratch. Each is
// cross-validated on a stratified sample of the training images. A backbone gets a linear probe on its frozen
// features, and the fast network is trained on halves of the sample. The candidate with the lowest expected
// error wins. The resolver then turns the job into an ordinary one with that network (job/rules_auto.go).
//
// The search has stages, so that an easy data set pays little. The backbones are tried again with larger inputs only
// if all candidates have learned little, and the images have more pixels. If the winner's job trains its backbone,
// further trials show whether that stage, or its augmentation, harms the data set (job/rules_risks.go). Updates and
// fine-tunings with an effort get those trials too.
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
//	trial.go       the cross-validation of one job on those images
//	metric.go      the scores of trials, and whether two differ by more than chance
//	decide.go      the winner, from the scores
//	larger.go      the second round, with larger inputs
//	training.go    the trials of crops, flips and the stage that trains the backbone
package auto

import (
	"cmp"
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

// Prepare completes the job of a trial on a sample, and loads its weights.
type Prepare func(ctx context.Context, f job.File, sample *core.Set) (Prepared, error)

// Prepared is the job of a trial, with the jobs of its folds if it needs some.
type Prepared struct {
	crossval.FoldJob
	Folds []crossval.FoldJob
}

// Read opens the data set of a job that has the facts of r, and adds the facts about that set to r.
type Read func(ctx context.Context, r *resolve.Resolution) (*core.Set, error)

// A comparison is the choice of the network for one job.
type comparison struct {
	*Chooser
	typed   job.File
	read    Read
	prepare Prepare

	metric metric
	all    []*candidate // in the order of their trials, with the excluded ones
}

// Choose returns the network of a job, and the comparison that it has won.
func (c *Chooser) Choose(ctx context.Context, typed job.File, read Read, prepare Prepare) (jobfacts.Choice, *api.ModelChoice, error) {
	p := &comparison{Chooser: c, typed: typed, read: read, prepare: prepare, all: candidatesFor(typed)}
	images, err := p.readFor(ctx, p.all[0])
	if err != nil {
		return jobfacts.Choice{}, nil, err
	}
	p.metric = metricFor(typed, images.set.Manifest)
	readSide := p.all[0].Side
	for _, k := range p.all {
		k.fitBudget(typed, images.sample)
	}
	if p.all[0].Side != readSide { // otherwise its job would not find the features of its trial
		if images, err = p.readFor(ctx, p.all[0]); err != nil {
			return jobfacts.Choice{}, nil, err
		}
	}
	if err := p.enter(p.all, images); len(p.entrants()) == 0 { // fitBudget leaves at least one, so that has an error
		return jobfacts.Choice{}, nil, failure.Usage(err)
	}
	if hasRivals := len(p.entrants()) > 1 || p.mayEnlarge(p.entrants()[0]); hasRivals && images.sample.set != nil {
		if err := p.tryAll(ctx, p.entrants()); err != nil {
			return jobfacts.Choice{}, nil, err
		}
	}
	if err := p.tryLarger(ctx); err != nil {
		return jobfacts.Choice{}, nil, err
	}
	winner, reason := decide(p.entrants(), p.metric)
	return winner.Choice, &api.ModelChoice{
		Effort: uint32(effortOf(typed)), Metric: p.metric.Name, Reason: reason,
		Candidates:         lists.Map(p.all, func(k *candidate) *api.Candidate { return k.row(k == winner) }),
		InputMayBeTooSmall: winner.score.learnedLittle() && winner.losesDetail(),
	}, nil
}

// entrants returns the candidates that can be chosen.
func (p *comparison) entrants() []*candidate {
	return lists.Where(p.all, func(k *candidate) bool { return k.excluded == "" })
}

// storedImages are a job's data set, as it is stored for one candidate.
type storedImages struct {
	set    *core.Set
	facts  resolve.Resolution // of the job with that candidate
	sample *sample
}

// readFor reads the images for the candidate whose trial takes the longest. If that one wins, the job keeps the set
// and the features. The other trials take the photos as they are stored for it, even if their own jobs store
// slightly larger ones.
func (p *comparison) readFor(ctx context.Context, k *candidate) (images storedImages, err error) {
	images.facts = resolve.NewResolution(p.typed)
	k.enter(&images.facts)
	if images.set, err = p.read(ctx, &images.facts); err == nil {
		images.sample, err = p.sampleOf(ctx, images.set)
	}
	return images, err
}

// enter completes the job of each candidate, and excludes those that do not fit the job's own keys. It returns the
// error of the first such candidate.
func (p *comparison) enter(candidates []*candidate, images storedImages) (misfit error) {
	for _, k := range candidates {
		if k.excluded != "" {
			continue
		}
		if err := k.resolve(p.typed, images); err != nil {
			k.excluded, misfit = "it does not fit the job: "+causeOf(p.typed, err), cmp.Or(misfit, err)
		}
	}
	return misfit
}

// maxCauseWidth limits the text of an error in the comparison, which travels with the job.
const maxCauseWidth = 300

// causeOf returns the text of an error about a job, without the position of its model in front.
func causeOf(typed job.File, err error) string {
	return layout.Cut(strings.TrimPrefix(err.Error(), typed.At("")+": "), maxCauseWidth)
}

// tryAll gives the candidates their scores. One whose training diverges gets none, but one must have a score.
func (p *comparison) tryAll(ctx context.Context, candidates []*candidate) (err error) {
	for _, k := range candidates {
		rivals := scored(p.all)
		hopeless := func(soFar score) bool { return k.backbone == nil && isHopeless(k, soFar, rivals, p.metric) }
		k.score, err = p.try(ctx, trial{name: k.name(), keys: k.trialKeys(), sample: k.sample, metric: p.metric, prepare: p.prepare, enough: hopeless})
		if errors.Is(err, crossval.ErrDiverged) {
			k.excluded = "its training on the sample has diverged"
		} else if err != nil {
			return err
		}
	}
	if scored(p.all) == nil {
		return errors.New("the training of every candidate has diverged on the sample: check the images and the targets with `coordinator data check`")
	}
	return nil
}
