package scoring

import (
	"cmp"
	"context"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/notice"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/measure"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/kernels"
	"convoy/nn"
)

// Evaluation has the results of a network on the examples of a split. Its classes are the network's.
type Evaluation struct {
	Examples int
	LossSum  float64 // bit-identical to the ledger's
	// Correct counts the examples whose class is the predicted one. For
	// multi-label data it counts exact matches at a threshold of 0.5.
	Correct   int
	Top5      int // examples in which fewer than five scores are higher than the label's
	Result    measure.Result
	Confusion Confusion           // nil unless each image has one class
	Columns   []measure.Residuals // for each target of a regression model
	Mistakes  []Mistake           // the most confident first
	LeftOut   int                 // examples of classes that the network does not know
	Unknown   UnknownClasses
	// Changed counts the examples whose answer differs from that in the network's own precision. It
	// is nil unless EvalOptions.Compare asks for it and the precisions differ.
	Changed *int
	Shifts  []float64   // with Changed, the largest change of each numeric target
	Notes   notice.List // for the user, such as how the classes were matched

	// Reliability is about the most probable classes, or all labels that a multi-label model predicts.
	// Like all probabilities here it has the network's temperature, but the loss does not.
	Reliability measure.Reliability

	Outcomes *Outcomes // nil unless EvalOptions.Outcomes

	decoder target.Decoder // with the thresholds that were used
}

// Loss returns the mean over the examples.
func (e Evaluation) Loss() float64 { return e.LossSum / float64(e.Examples) }

// Accuracy returns the share of correct examples.
func (e Evaluation) Accuracy() float64 { return float64(e.Correct) / float64(e.Examples) }

// Figures returns the evaluation as a job's record has it.
func (e Evaluation) Figures() *api.Scores {
	return &api.Scores{Loss: e.Loss(), Accuracy: e.Accuracy(), Top5: float64(e.Top5) / float64(e.Examples), Measured: api.NewMeasured(e.Result)}
}

// TopN is the number of highest scores that count for Top5.
const TopN = 5

// EvalOptions say what Evaluate does.
type EvalOptions struct {
	Split    string                // core.Train, core.Val, core.Test or All; "" is core.Test
	Most     int                   // examples, which are spread evenly over the split; 0 takes all
	Only     []Position            // if not nil, these examples replace those of the split
	AtOnce   int                   // examples in a pass; 0 takes as many as is fastest
	Mistakes int                   // how many to keep
	Progress func(done, total int) // may be nil

	Precision string // modelfile.Float32 or modelfile.Int16; "" is the network's own
	Compare   bool   // also compute the answers in its own precision, for Evaluation.Changed
	Outcomes  bool   // keep what Diagnose and WholeGroups need

	// Given, if not nil, has the scores of the first examples of the validation or the test split, or for
	// any other Split of the training examples. Only those are evaluated, and the network computes nothing.
	Given [][]float32
	// HeldOut has scores that replace the network's own for some examples, because it has trained on them.
	HeldOut map[Position][]float32

	choose bool // take the thresholds that are best for these examples, instead of the network's
}

// Evaluate evaluates the examples of a set's split, like the evaluation after an epoch: loss,
// counts and metrics are bit-identical, with any number of threads. A set other than the network's
// own may have any size of images, in grey or colour, and its classes are matched by name.
func (t *Network) Evaluate(ctx context.Context, pool *kernels.Pool, set *core.Set, o EvalOptions) (Evaluation, error) {
	m := core.AmendedManifest(set)
	labels, err := t.labelling(ctx, set)
	if err = cmp.Or(t.converts(m), err); err != nil {
		return Evaluation{}, failure.Usage(err)
	}
	if o.Given != nil && o.Split != core.Val && o.Split != core.Test {
		o.Split = core.Train
	}
	examples, err := selectionOf(set, cmp.Or(o.Split, core.Test), o.Most)
	if err != nil {
		return Evaluation{}, failure.Usage(err)
	}
	if o.Only != nil {
		examples = examples.of(o.Only)
	} else if o.Given != nil {
		examples.n, examples.all = len(o.Given), len(o.Given)
	}
	count := newTally(t.Decoder(), labels, examples, o.Mistakes)
	net, err := t.netIn(o.Precision)
	if err != nil {
		return Evaluation{}, failure.Usage(err)
	}
	bytes := count.bytes()
	if o.Compare && net != t.Net {
		count.changed, bytes = new(0), bytes+footprintOf(net).fixed
	}
	if err := t.Afford("the evaluation", bytes, "take fewer examples"); err != nil {
		return Evaluation{}, err
	}
	if o.Outcomes {
		count.outcomes = newOutcomes(examples.n, net.Classes())
	}
	if err := t.examine(ctx, pool, net, count, o); err != nil {
		return Evaluation{}, err
	}
	e := count.finish(o.choose)
	e.LossSum, e.Notes = nn.SumLosses(count.losses, tree.Cuts(e.Examples, t.Recipe.MicroBatches)), t.matchNotes(m, labels)
	e.Unknown = t.unknownClasses(m, labels)
	e.Unknown.Correct, e.LeftOut = e.Correct-count.partlyCorrect, e.Unknown.Unscored
	if e.Examples == 0 && e.LeftOut == 0 {
		return Evaluation{}, failure.Usagef("the corrections exclude all these images of %s: evaluate others, or add --corrections none", m.Name)
	} else if e.Examples == 0 {
		return Evaluation{}, failure.Usagef("no image of %s is left to evaluate: %s; it knows %s", m.Name, e.Notes[0], listed(quoted(t.names)))
	}
	if err := nameFiles(set, e.Mistakes); err != nil { // the figures do not depend on them
		e.Notes.Add(notice.Notef("mistakes_without_files", "the mistakes are shown without their files: %v", err))
	}
	return e, nil
}

// examine passes the examples through net, block by block, and counts its answers.
func (t *Network) examine(ctx context.Context, pool *kernels.Pool, net *nn.Net, count *tally, o EvalOptions) error {
	var losses []float64
	var scores, ownScores []float32
	var ownPass *nn.Run
	if count.changed != nil {
		ownPass = t.inference(t.Net, pool)
	}
	pass, classes := t.inference(net, pool), net.Classes()
	targets := nn.Targets{Sets: count.truth.Sets, Numbers: count.truth.Standardised(count.decoder.Scales)}
	take := func(b block, scores []float32) {
		losses = floats.Grown(losses, len(b.labels))
		pass.LossesFor(scores, b.labels, targets, losses)
		for k, label := range b.labels {
			own := scores[k*classes:][:classes]
			count.add(b.indices[k], label, losses[k], own)
			count.record(b.indices[k], label, own)
			t.judge(&count.reliability, count.decoder.Temperature, measure.CalibrationExample{Scores: own, Classes: count.truth.Value(int(label)).Classes})
		}
	}
	if o.Given != nil {
		labels, err := count.examples.set.Labels(ctx, o.Split)
		for i := range min(len(o.Given), len(labels)) {
			label := core.LabelOf(count.examples.set, o.Split, i, int(labels[i]))
			if label == core.Excluded {
				continue
			}
			count.read[label]++
			if own := count.labels[label]; own != unknown {
				take(block{indices: []int{i}, labels: []int32{own}}, o.Given[i])
			}
		}
		return err
	}
	return t.blocks(ctx, pool, count.examples, count.labelling, o, func(b block) error {
		scores = floats.Grown(scores, len(b.labels)*classes)
		b.score(pass, count.examples, o.HeldOut, scores)
		if ownPass != nil {
			ownScores = floats.Grown(ownScores, len(scores))
			ownPass.Scores(b.images, ownScores)
			*count.changed += t.changedAnswers(ownScores, scores, count.shifts)
		}
		take(b, scores)
		return nil
	})
}
