package scoring

import (
	"cmp"
	"context"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/measure"
	"convoy/internal/numeric/novelty"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
	"convoy/kernels"
	"convoy/nn"
)

// FewestToCalibrate is the number of held-out images below which a fit is mostly chance.
const FewestToCalibrate = 20

// HoldsOutEnoughToCalibrate reports whether a network can be calibrated on a split of its own data set.
func HoldsOutEnoughToCalibrate(d job.Data) bool {
	return !d.TrainAll && max(d.Val, d.Test) >= FewestToCalibrate
}

// SplitToCalibrate returns the held-out images of a set on which a calibration is fitted.
func SplitToCalibrate(m core.Manifest) string {
	if m.Val >= FewestToCalibrate || m.Val > 0 && m.Test == 0 {
		return core.Val
	}
	return core.SampleSplit(m)
}

// These limits bound the time and the memory of Calibrate.
const (
	mostHeldOut    = 10_000
	mostScores     = 1 << 23 // of all held-out images
	mostCandidates = 8 * novelty.MaxPrototypes
)

// CalibrateOptions say what Calibrate does.
type CalibrateOptions struct {
	Split string     // of the held-out images
	Only  []Position // if not nil, these examples replace those of the split
	// Accept is the share of the held-out images that count as familiar. With 1 all images do, and the
	// training images are not needed.
	Accept   float64
	Progress func(done, total int) // may be nil
}

// Calibrated is the result of Calibrate.
type Calibrated struct {
	card.Calibration
	Before, After measure.Reliability // on the held-out images, without and with the temperature
	Notes         notice.List         // for the user
	Scored        Scored
}

// Scored has the scores of held-out images.
type Scored struct {
	Source    card.Examples
	Examples  []measure.CalibrationExample
	Positions []Position // of the images in their set, for their groups
}

// BestThresholds returns the threshold of each class, as a validation would choose it. It returns nil for a
// kind without them.
func (s Scored) BestThresholds(kind target.Kind) []float32 {
	form := kind.Form(len(s.Examples[0].Scores))
	answers := make([]float32, len(s.Examples)*form.Row())
	for i, e := range s.Examples {
		target.Decoder{Kind: kind}.Put(answers[i*form.Row():], target.Value{Classes: e.Classes}, e.Scores)
	}
	return form.Choosing(answers).Thresholds
}

// Calibration returns that of the network's file, or the last one of Calibrate.
func (t *Network) Calibration() card.Calibration { return t.calibration }

// SetCalibration replaces the network's calibration.
func (t *Network) SetCalibration(c card.Calibration) { t.calibration = c }

// Calibrate fits a temperature on examples of a set that did not train the network, and summarises the
// network's training images. The result replaces the network's calibration. It is bit-identical on every
// machine. A network that LacksThresholds gets them from the same examples. A regression model gets no
// temperature, because it has no probabilities.
func (t *Network) Calibrate(ctx context.Context, pool *kernels.Pool, set *core.Set, o CalibrateOptions) (c Calibrated, err error) {
	m := core.AmendedManifest(set)
	labels, err := t.labelling(ctx, set)
	if err = cmp.Or(t.converts(m), err); err != nil {
		return c, failure.Usage(err)
	}
	heldOut, err := selectionOf(set, o.Split, 0)
	if err != nil {
		return c, failure.Usage(err)
	}
	if o.Only != nil {
		heldOut = heldOut.of(o.Only)
	}
	heldOut.n = min(heldOut.n, mostHeldOut, mostScores/t.Net.Classes())
	if err := t.enough(heldOut.n, m, o.Accept); err != nil {
		return c, err
	}
	w := calibrator{Network: t, pool: pool, total: heldOut.n, progress: o.Progress}
	network := nn.NewOnePass(t.Net, t.Params, t.Recipe.Views(t.Step))
	w.pass, w.features = network.NewRun(pool), network.FeatureLen()
	if o.Accept < 1 {
		if c.Summary, err = w.summarise(ctx); err != nil {
			return c, err
		}
	}
	scored, distances, err := w.score(ctx, heldOut, labels, c.Summary)
	examples := scored.Examples
	if err = cmp.Or(err, t.enough(len(examples), m, o.Accept)); err != nil {
		return c, err
	}
	c.FittedOn = card.Examples{Manifest: m.Digest().String(), Split: o.Split, Count: len(examples)}
	if c.Summary != nil {
		c.Accept, c.MaxDistance = o.Accept, novelty.Threshold(distances, o.Accept)
	}
	c.Scored = scored
	c.Scored.Source = card.Examples{Manifest: set.Manifest.Digest().String(), Split: o.Split, Count: len(examples)} // corrections keep the images
	if t.LacksThresholds() && o.Split != core.Train {
		t.SetChosenThresholds(scored.BestThresholds(t.Kind()), c.Scored.Source)
	}
	if t.Kind().Has(target.Probabilities) {
		c.Temperature = measure.FitTemperature(examples, !t.Kind().Has(target.Ranking))
		for _, e := range examples {
			t.judge(&c.Before, 0, e)
			t.judge(&c.After, c.Temperature, e)
		}
	}
	t.calibration, c.Notes = c.Calibration, t.matchNotes(m, labels)
	return c, nil
}

// enough returns an error if n held-out images of the set m are too few.
func (t *Network) enough(n int, m core.Manifest, accept float64) error {
	switch {
	case n < FewestToCalibrate && !t.Kind().Has(target.Probabilities): // folds calibrate only classifiers
		return failure.Usagef("a calibration needs at least %d labelled images that did not train the network, and %s has %d: name more with --data", FewestToCalibrate, m.Name, n)
	case n < FewestToCalibrate:
		return failure.Usagef("a calibration needs at least %d images of the network's classes that did not train it, and %s has %d: name more with --data, or cross-validate, which calibrates on all images: `coordinator train --data FOLDER --pretrained --folds 5`", FewestToCalibrate, m.Name, n)
	case accept < 1 && n < novelty.Fewest(accept):
		return failure.Usagef("--accept %v needs at least %d held-out images, and the fit has %d: lower it, or name more images with --data", accept, novelty.Fewest(accept), n)
	}
	return nil
}

// A calibrator passes the images of Calibrate through the network.
type calibrator struct {
	*Network
	pool     *kernels.Pool
	pass     nn.OnePassRun
	features int // of an image

	done, total int
	progress    func(done, total int)
}

// blocks is Network.blocks with the progress over all images.
func (w *calibrator) blocks(ctx context.Context, s selection, l labelling, use func(block) error) error {
	o := EvalOptions{AtOnce: w.perPass(min(s.n, 16*w.pool.Threads()))}
	if w.progress != nil {
		o.Progress = func(done, _ int) { w.progress(w.done+done, w.total) }
	}
	defer func() { w.done += s.n }()
	return w.Network.blocks(ctx, w.pool, s, l, o, use)
}

// summarise returns the prototypes of the network's training images.
func (w *calibrator) summarise(ctx context.Context) (*novelty.Summary, error) {
	set, err := w.Set()
	if err != nil {
		return nil, failure.Usagef("to mark unfamiliar images, the command needs the training images%s: %w", text.If(w.Kind().Has(target.Probabilities), ", or else --accept 1"), err)
	}
	labels, err := w.labelling(ctx, set)
	if err != nil {
		return nil, err
	}
	chosen, err := prototypes(ctx, set)
	if err != nil {
		return nil, err
	}
	w.total += chosen.n
	summary := new(novelty.Summary)
	return summary, w.blocks(ctx, chosen, labels, func(b block) error {
		features := make([]float32, len(b.labels)*w.features)
		w.pass.Features(b.images, features)
		for row := range slices.Chunk(features, w.features) {
			if !summary.Add(row) {
				return errDiverged
			}
		}
		return nil
	})
}

var errDiverged = failure.Usagef("the network's outputs are not finite, because its training has diverged: train it again with a lower --lr")

// prototypes chooses the training examples of a summary.
func prototypes(ctx context.Context, set *core.Set) (selection, error) {
	candidates, err := selectionOf(set, core.Train, mostCandidates)
	if err != nil || candidates.n <= novelty.MaxPrototypes {
		return candidates, err
	}
	var photo core.Photo
	labels := make([]int, candidates.n)
	for i := 0; i < candidates.n && ctx.Err() == nil; i++ {
		labels[i] = candidates.position(i).read(set, &photo)
	}
	if err := cmp.Or(ctx.Err(), set.Err()); err != nil {
		return candidates, err
	}
	return candidates.of(lists.Map(ChoosePrototypes(labels), candidates.position)), nil
}

// ChoosePrototypes returns the places of at most novelty.MaxPrototypes examples with these labels. The
// labels take turns, so that a rare class does not become unfamiliar.
func ChoosePrototypes(labels []int) []int {
	counts, n := map[int]int{}, min(len(labels), novelty.MaxPrototypes)
	for _, label := range labels {
		counts[label]++
	}
	// Each label gets the same quota, or all its examples. They are spread evenly over its files.
	quota := 1
	for taken(counts, quota) < n {
		quota++
	}
	var places []int
	met := map[int]int{}
	for i, label := range labels {
		if met[label]*quota%counts[label] < quota {
			places = append(places, i)
		}
		met[label]++
	}
	chosen := make([]int, n)
	for k := range chosen {
		chosen[k] = places[k*len(places)/n]
	}
	return chosen
}

func taken(counts map[int]int, quota int) (n int) {
	for _, count := range counts {
		n += min(count, quota)
	}
	return n
}

// score returns the held-out examples of classes that the network knows, and their distances from a
// summary, which may be nil.
func (w *calibrator) score(ctx context.Context, s selection, l labelling, summary *novelty.Summary) (scored Scored, distances []float32, _ error) {
	classes := w.Net.Classes()
	err := w.blocks(ctx, s, l, func(b block) error {
		scores, features := make([]float32, len(b.labels)*classes), make([]float32, len(b.labels)*w.features)
		w.pass.ScoresAndFeatures(b.images, scores, features)
		if !floats.Finite(scores) {
			return errDiverged
		}
		for k, label := range b.labels {
			scored.Positions = append(scored.Positions, s.position(b.indices[k]))
			scored.Examples = append(scored.Examples, measure.CalibrationExample{Scores: scores[k*classes:][:classes], Classes: l.truth.Value(int(label)).Classes})
			if summary != nil {
				distances = append(distances, summary.Distance(features[k*w.features:][:w.features]))
			}
		}
		return nil
	})
	return scored, distances, err
}

// EachOutput passes the scores and the features of some examples of a set with the network's classes
// to see, with their places in examples. The values are valid during the call.
func (t *Network) EachOutput(ctx context.Context, pool *kernels.Pool, set *core.Set, examples []Position, see func(k int, scores, features []float32)) error {
	labels, err := t.labelling(ctx, set)
	if err != nil {
		return err
	}
	network, classes := nn.NewOnePass(t.Net, t.Params, t.Recipe.Views(t.Step)), t.Net.Classes()
	w := calibrator{Network: t, pool: pool, pass: network.NewRun(pool), features: network.FeatureLen()}
	return w.blocks(ctx, selection{set: set}.of(examples), labels, func(b block) error {
		scores, features := make([]float32, len(b.labels)*classes), make([]float32, len(b.labels)*w.features)
		w.pass.ScoresAndFeatures(b.images, scores, features)
		for i, k := range b.indices {
			see(k, scores[i*classes:][:classes], features[i*w.features:][:w.features])
		}
		return nil
	})
}
