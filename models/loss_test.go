package models

import (
	"reflect"
	"testing"

	"convoy/internal/job/outputs"
	"convoy/job"
	"convoy/nn"
)

func TestFocalLossOfARecipe(t *testing.T) {
	single, several := job.Recipe{Loss: job.LossAuto}, job.Recipe{Loss: job.LossAuto, Data: job.Data{Target: job.TargetSeveral}}
	averaged, oneLogit := several, job.Recipe{Loss: job.LossBinary, Layers: outputs.WithSingleLogitHead([]job.Layer{{Type: "linear"}}, 1)}
	averaged.Criterion = job.Criterion{Reduction: job.ReductionMean}
	oneLogit.Criterion = job.Criterion{Reduction: job.ReductionMean, PosWeight: []float32{3}}
	for name, c := range map[string]struct {
		recipe job.Recipe
		want   nn.Criterion
	}{
		"single-label": {single, nn.Criterion{Of: nn.CrossEntropy{}, Sum: true, FocalGamma: 2}},
		"multi-label":  {several, nn.Criterion{Of: nn.BinaryCrossEntropy{}, Sum: true, FocalGamma: 2}},
		"averaged":     {averaged, nn.Criterion{Of: nn.BinaryCrossEntropy{}, FocalGamma: 2}},
		"one logit":    {oneLogit, nn.Criterion{Of: nn.CrossEntropy{}, Weight: []float32{1, 3}, OneLogit: true, FocalGamma: 2}},
	} {
		c.recipe.FocalGamma = 2
		if got := lossForRecipe(c.recipe); !reflect.DeepEqual(got, &c.want) {
			t.Errorf("%s: %#v, want %#v", name, got, c.want)
		}
	}
}
