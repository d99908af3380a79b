package cautions

import (
	"math"

	"convoy/internal/notice"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// A few outliers can hold R² near 0. So a target also counts as learned if its MAE is below this share of the
// constant guess's.
const learnedMAE = 0.9

// likeConstant cautions about the targets that a constant guess predicts as well.
func (e Evaluated) likeConstant() []Caution {
	// R² is at most the squared correlation, whose variance is 1/n for answers that ignore the image.
	luck, targets := oneSided*oneSided/float64(e.Examples), e.Scores.Measured.Targets
	c, best := Caution{}, math.Inf(-1)
	for i, t := range targets {
		if r2 := t.Errors().R2(); t.ConstantRmse > 0 && r2 <= luck && t.Mae >= learnedMAE*t.ConstantMae {
			c.Unlearned, best = append(c.Unlearned, e.name(uint32(i))), max(best, r2)
		}
	}
	if c.Unlearned == nil {
		return nil
	}
	return []Caution{c.saying(notice.Cautionf(NoBetterThanConstant, "The network is %s than a constant guess of %s: the %s is %s.", notBetter(best, 0), classList(c.Unlearned, len(c.Unlearned)),
		e.of("R²"), text.If(len(c.Unlearned) > 1, "at most ")+target.MetricNamed(measure.R2).Format(best)).Advise("%s", e.remedyForNumbers(best)))}
}

// A network that has only failed to learn answers about the mean. Below this R², its error is twice as large.
const farOff = -3

func (e Evaluated) remedyForNumbers(r2 float64) string {
	switch {
	case LacksParts(e.Set.Counts, e.Recipe.Data):
		return "What determines the values may be in the channels, pages or frames that are not read."
	case e.Foreign:
		return "Check that the values have the units of the training, and the images its magnification. Otherwise train on such images too."
	case r2 < farOff:
		return "Its answers are far off: try a lower --lr or more --epochs, and check that the training values cover the same range."
	}
	return e.moreTraining()
}

// The MAE is uncertain if its standard error exceeds this share of it, as with 230 normal residuals.
const largestStandardError = 0.05

// With fewer examples than fewResiduals, the standard error is itself a guess. With manyResiduals, outliers
// have made it large, and not a lack of examples.
const fewResiduals, manyResiduals = 30, 1000

func (e Evaluated) uncertainErrors() []Caution {
	relative, targets, independent := 0.0, e.Scores.Measured.Targets, e.independent()
	for _, t := range targets {
		if ratio := t.Rmse / t.Mae; ratio > 1 { // the absolute errors have the variance RMSE² − MAE²
			relative = max(relative, math.Sqrt((float64(ratio*ratio)-1)/(independent-1)))
		}
	}
	c, n := e.few("MAE, RMSE and R² depend much on chance")
	switch {
	case independent < fewResiduals:
	case e.Split == PooledSplit: // the result has an interval
		return nil
	case independent < manyResiduals && relative > largestStandardError:
		c, n = e.few("the MAE is uncertain: its standard error is %s%.0f %% of its value", text.If(len(targets) > 1, "up to "), 100*relative)
	default:
		return nil
	}
	return []Caution{c.saying(n)}
}
