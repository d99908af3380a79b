// Package advice diagnoses a job that did not learn, and suggests a command that helps. It also
// names the way to a better model, and suggests how to speed up a job that is limited by network
// bandwidth.
package advice

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// Of returns at most two sentences for a finished job. It returns "" if the network learned, or if
// there are too few examples to tell. Multi-label and regression jobs have no accuracy to judge by,
// so only the cautions of package runs apply to them. again is the shell command that trains the recipe's
// resolved job file again, such as `coordinator train --job runs/lenet-1/job.yaml`. classes may be nil.
func Of(history []ledger.EpochMetrics, r job.Recipe, classes *api.ClassSizes, again string) string {
	if fault := OfOptimizer(history, r, again); fault != "" || !judged(history, r) {
		return fault
	}
	last := history[len(history)-1]
	split, by := api.SplitOf(last.Validation), besideGuessing(last, r)
	switch {
	case guesses(last, r.Data) || onPlateau(last, r):
		return fmt.Sprintf("The network has learned next to nothing: %s. %s", by, remedy(r, again))
	case stuck(history, r.Data) && !classes.Imbalanced(last.ScoresForModelSelection().Measured): // else a caution has the remedy
		return fmt.Sprintf("The loss stays at %.3g, and the network seems to give every image the same answer. %s", last.TrainLoss, remedy(r, again))
	case memorised(last, r.Data):
		return fmt.Sprintf("The network knows its training examples (%s are right) but not the %s examples (%s). %s",
			text.Percent(last.TrainAccuracy), split, text.Percent(last.ScoresForModelSelection().Accuracy), variety(r, again))
	}
	return ""
}

// OfOptimizer is Of for only those failures that the images cannot explain.
func OfOptimizer(history []ledger.EpochMetrics, r job.Recipe, again string) string {
	if !judged(history, r) {
		return ""
	}
	first, last := history[0], history[len(history)-1]
	by := besideGuessing(last, r)
	sane := first.ScoresForModelSelection().Loss
	if r.ClassWeights.IsZero() { // else even the best constant answer may have a greater loss than guessing
		sane = cmp.Or(guessingLoss(r), sane)
	}
	// After few steps, initial weights and lagging batch statistics explain a high loss. Only a training loss
	// that has exploded then counts, and that of the first step precedes any update.
	exploded := steps(r) > 1 && last.TrainLoss > 3*sane
	switch {
	case guesses(last, r.Data) && last.ScoresForModelSelection().Loss > 1.2*sane && (steps(r) >= fewSteps || exploded):
		return fmt.Sprintf("The training diverged: the loss is %.3g, and %s. %s", last.ScoresForModelSelection().Loss, by, Diverged(r, again))
	case lags(last, r):
		return fmt.Sprintf("The average of the weights is still close to the initial ones: %s, and training reached %s. Let it follow faster at first: %s",
			by, text.Percent(last.TrainAccuracy), with(again, "average.ramp=3"))
	}
	return ""
}

// judged reports whether a job has an accuracy to judge by.
func judged(history []ledger.EpochMetrics, r job.Recipe) bool {
	return len(history) > 0 && r.Simulated() == 0 && r.Data.Kind().Has(target.Ranking) && !r.Data.Untested()
}

func besideGuessing(e ledger.EpochMetrics, r job.Recipe) string {
	return fmt.Sprintf("%s of the %s examples are right, guessing gives %s", text.Percent(e.ScoresForModelSelection().Accuracy), api.SplitOf(e.Validation), text.Percent(guess(r.Data)))
}

// PhotosFromScratch reports whether a job trains on what seem to be photos without pretrained
// weights.
func PhotosFromScratch(f job.File, d job.Data) bool {
	return photos(d) && f.Weights.From == "" && f.Schedule.Start == job.Start{}
}

// photos is false for small grey images, such as digits, which gain little from pretrained weights.
func photos(d job.Data) bool {
	return d.Channels == 3 || d.Channels == 1 && min(d.Height, d.Width) >= 48
}

// deviations is how many standard deviations two proportions must differ by to count as different.
// Chance does that in one run of a thousand.
const deviations = 3.1

// evaluated returns the number of examples that an epoch evaluates.
func evaluated(d job.Data) int { return cmp.Or(d.Val, d.Test) }

func guess(d job.Data) float64 { return 1 / float64(d.Classes) }

// right returns an epoch's accuracy, or its balanced accuracy if that is greater: a job that
// compensates for imbalanced classes gives up accuracy on purpose.
func right(e ledger.EpochMetrics) float64 {
	balanced, _ := e.ScoresForModelSelection().Metric(job.MetricBalancedAccuracy)
	return max(balanced, e.ScoresForModelSelection().Accuracy)
}

// guesses reports whether a network is no better than guessing, on the training and on the
// test examples. It returns false if there are too few examples to detect a network that
// gets one in five of the others right.
func guesses(e ledger.EpochMetrics, d job.Data) bool {
	p := guess(d)
	noise := func(examples int) float64 { return deviations * math.Sqrt(p*(1-p)/float64(examples)) }
	uneven := min(p/5, 0.03) // what one answer for all gains if classes differ in size, as in MNIST
	return noise(evaluated(d)+d.Train) < (1-p)/5 &&
		right(e) <= p+max(noise(evaluated(d)), uneven) && e.TrainAccuracy <= p+max(noise(d.Train), uneven)
}

// guessingLoss returns the loss of a network that finds all classes equally likely, or 0 if
// the recipe's loss is not the plain cross-entropy.
func guessingLoss(r job.Recipe) float64 {
	crossEntropy := r.Loss == job.LossAuto || r.Loss == job.LossCrossEntropy
	plain := r.Criterion.IsZero() && r.FocalGamma == 0
	if strings.HasPrefix(r.Model, "lenet5") || !crossEntropy || !plain {
		return 0
	}
	return math.Log(float64(r.Data.Classes))
}

// onPlateau reports whether a network still finds all classes about equally likely: its training and test
// losses are within 2 % of guessingLoss. Tiny differences between its outputs can then lift the accuracy
// above guessing. A network that gets one in five of the other examples right has left the plateau.
func onPlateau(e ledger.EpochMetrics, r job.Recipe) bool {
	level, p := guessingLoss(r), guess(r.Data)
	near := func(loss float64) bool { return math.Abs(loss-level) < level/50 }
	return steps(r) >= fewSteps && near(e.TrainLoss) && near(e.ScoresForModelSelection().Loss) && right(e) < p+(1-p)/5
}

// stuck reports whether a network seems to give all test examples the same answer since
// the first epoch. That beats guessing if one class has more examples than the others. A
// network that learns changes its accuracy or its loss.
func stuck(history []ledger.EpochMetrics, d job.Data) bool {
	first, last := history[0], history[len(history)-1]
	if len(history) < 2 || evaluated(d) < 50 || last.ScoresForModelSelection().Accuracy > 0.98 {
		return false
	}
	for _, e := range history {
		if e.ScoresForModelSelection().Accuracy != first.ScoresForModelSelection().Accuracy {
			return false
		}
	}
	return last.TrainLoss > 0.98*first.TrainLoss
}

// memorised reports whether a network overfits: less than half of what it learned on its training
// examples carries over to the test examples.
func memorised(e ledger.EpochMetrics, d job.Data) bool {
	// Add two right and two wrong answers, which gives a proportion from a small sample a realistic
	// standard deviation, even if it is 0 or 1 (Agresti and Coull, 1998).
	n := float64(evaluated(d)) + 4
	share := (right(e)*float64(evaluated(d)) + 2) / n
	noise := deviations * math.Sqrt(share*(1-share)/n)
	learned := e.TrainAccuracy - guess(d)
	return e.TrainAccuracy > 0.5 && learned > 0.2 && share+noise < guess(d)+learned/2
}

// lags reports whether a network evaluates badly while the initial weights make up more than a
// tenth of its EMA.
func lags(e ledger.EpochMetrics, r job.Recipe) bool {
	a := r.Optimizer.Average
	updates := e.Number * r.Sequence().BatchesPerEpoch() / max(1, a.Every)
	return a.Decay > 0 && a.Ramp == 0 && !a.Lookahead && math.Pow(float64(a.Decay), float64(updates)) > 0.1 && memorised(e, r.Data)
}

// fewSteps is how many training steps most networks need to learn something.
const fewSteps = 100

// steps counts a recipe's training steps.
func steps(r job.Recipe) int { return r.Epochs * r.Sequence().BatchesPerEpoch() }

// DefaultRate returns the change that trains a job again without the user's learning rate, or none if the
// user has set none. f is the job as the user has typed it.
func DefaultRate(f job.File) []Change {
	if !f.Gives(learningRate) {
		return nil
	}
	return []Change{{What: "train with the defaults that suit the model", Without: []string{learningRate}}}
}

// remedy advises on a network that learned nothing.
func remedy(r job.Recipe, again string) string {
	if steps(r) < fewSteps {
		return fmt.Sprintf("It took only %s. Take more: %s", text.NumberOf(steps(r), "step"), with(again, moreSteps(r)...))
	}
	if sets := r.DefaultOverrides(); len(sets) > 0 {
		return suited(again, sets)
	}
	return slower(again, r)
}

// moreSteps returns the overrides that give a recipe enough steps: smaller batches, the
// values that suit the model then, and more epochs if that is not enough.
func moreSteps(r job.Recipe) (sets []string) {
	if r.Batch > 32 {
		r.Batch = 32
		sets = append(sets, "batch=32")
	}
	sets = append(sets, r.DefaultOverrides()...)
	if each := r.Sequence().BatchesPerEpoch(); r.Epochs*each < 2*fewSteps {
		sets = append(sets, fmt.Sprintf("epochs=%d", (2*fewSteps+each-1)/each))
	}
	return sets
}

// Diverged advises on a training that diverged. If its learning rate was below the model's
// own, that was still too high.
func Diverged(r job.Recipe, again string) string {
	if sets := r.DefaultOverrides(); len(sets) > 0 && r.Optimizer.LR >= job.DefaultsFor(r.Model, r.Data).Rate(r.Batch) {
		return suited(again, sets)
	}
	return slower(again, r)
}

func suited(again string, sets []string) string {
	return "Train it with the values that suit the model: " + with(again, sets...)
}

func slower(again string, r job.Recipe) string {
	sets := []string{"optimizer.lr=" + strconv.FormatFloat(float64(r.Optimizer.LR/10), 'g', 3, 32)}
	if r.Input.Normalize == job.NormalizeAuto && guessingLoss(r) > 0 {
		sets = append(sets, "input.normalize="+job.NormalizeSet)
	}
	return "Try a tenth of the learning rate: " + with(again, sets...)
}

// variety advises on a network that memorised its training examples.
func variety(r job.Recipe, again string) string {
	side := min(r.Data.Height, r.Data.Width)
	switch {
	case r.Augment != (job.Augment{}) || r.Data.Draws > 0 || side < 16:
		return "Give it more training examples, of the same kind as the test examples."
	case r.Data.Channels == 3:
		return "More training examples help, and so do random changes: " + with(again, fmt.Sprintf("augment.crop=%d", side/8)) +
			", and `--set augment.flip=true` too if left and right do not matter"
	}
	return "More training examples help, and so do random changes: " + with(again, "augment.shift=2")
}

// with adds overrides of the job file to a command.
func with(command string, sets ...string) string {
	return "`" + command + " --set " + strings.Join(sets, " --set ") + "`"
}
