package cautions

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
)

// A stage is worse if it lowers the evaluation's score by leastFall. Any augmentation lowers the training
// accuracy, so that counts only leastConfusion below what the earlier stage reached on unseen images.
const leastFall, leastConfusion = 0.01, 0.1

// Too high a rate wrecks pretrained features, and the falling rate then hides most of the harm. So a
// smaller fall counts too if an epoch on the way was leastCollapse lower. Sound rates stay within that.
const leastCollapse = 0.06

// worseStage compares a job's last epoch with the end of an earlier stage.
func (e Evaluated) worseStage(course *api.Course) []Caution {
	r, before, lowest, last := e.Recipe, course.GetStaged(), course.GetLowest(), course.GetLast()
	if before == nil || last == nil || int(max(before.Stage, last.Stage)) >= len(r.Stages) {
		return nil
	}
	earlier, augment := r.Stages[before.Stage], r.Stages[last.Stage].Augmentation(r.Augment)
	mirrors, evaluated := augment.Mirrors() && !earlier.Augmentation(r.Augment).Mirrors(), cmp.Or(r.Data.Val, r.Data.Test)
	metric := target.MetricNamed(e.Scores.Kind().Score())
	fall := func(figure string, from, to float64) string {
		return fmt.Sprintf("the %s fell from %s after epoch %d to %s.", figure, metric.Format(from), before.Epoch, metric.Format(to))
	}
	n := notice.Cautionf(WorseStage, "Stage %d%s", last.Stage+1, text.If(mirrors, ", which mirrors images,"))
	score := cmp.Or(text.If(r.Data.Val > 0, "validation "), "test ") + metric.Words
	collapsed := lowest.GetEpoch() > before.Epoch && falls(metric, before.Score, lowest.Score, evaluated, leastCollapse)
	switch {
	case falls(metric, before.Score, last.Score, evaluated, leastFall):
		n.Text += " made the model worse: " + fall(score, before.Score, last.Score)
	case collapsed && last.Score < before.Score:
		n.Text += " made the model worse: " + fall(score, before.Score, lowest.Score) + " It recovered only to " + metric.Format(last.Score) + "."
	case mirrors && e.Scores.Kind().Has(target.Classes) && !augment.Mixes() && !falls(metric, last.Score, before.Score, evaluated, 0) &&
		falls(metric, min(before.TrainAccuracy, before.Score), last.TrainAccuracy, r.Data.Train, leastConfusion):
		n.Text += " seems to confuse the classes: " + fall("training accuracy", before.TrainAccuracy, last.TrainAccuracy)
	default:
		return nil
	}
	n.Remedy = cmp.Or(text.If(mirrors, e.stopMirroring()+" Otherwise try"), "Try") + " a lower --lr"
	n.Remedy += text.If(slices.Contains(earlier.Freeze, gradient.Backbone), ", or `--freeze backbone`") + "."
	return []Caution{Caution{BetterEpoch: int(before.Epoch)}.saying(n)}
}

// falls reports whether a score of n examples has fallen by more than least, and than chance explains.
func falls(metric target.Metric, from, to float64, n int, least float64) bool {
	variance := float64(from*(1-from)) + float64(to*(1-to))
	if !metric.Share { // 1 − R² is a mean of squares, and the square of a normal residual has the variance 2σ⁴
		variance = 4 * (1 - from) * (1 - to)
	}
	return from-to > max(least, oneSided*math.Sqrt(variance/float64(n)))
}
