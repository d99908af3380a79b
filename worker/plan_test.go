package worker

import (
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/optim"
)

// stateOfSecondStage returns the leader's state before the first step of a job's second training stage.
func stateOfSecondStage() *state.TrainState {
	r := testJob().Recipe
	r.Stages = []job.Stage{{Epochs: 1}, {}}
	j := state.NewJob(testID, r)
	s := optim.StateFor(r, []gradient.Tensor{{Name: "w", Dims: []int{testFloats}}}, make([]float32, testFloats))
	ts := state.NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
	for r.StageAt(ts.Step()).Index == 0 {
		ts.Apply(gradientOf(ts))
	}
	return ts
}

func TestANewStageWaitsForItsPlan(t *testing.T) {
	ts := stateOfSecondStage()
	expectBlocks := func(when string, actions []Action, want ...tree.Node) {
		t.Helper()
		var got []tree.Node
		for _, c := range asked[ComputeBlocks](actions) {
			got = append(got, c.Blocks...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s the worker computes %v, want %v", when, got, want)
		}
	}
	d := joined(t, ts, 0, 0, 4)
	expectBlocks("with the last stage's plan", d.got)
	plan := planFor(1, 2, 1, 2)
	plan.GetPlan().Step = uint64(ts.Step())
	expectBlocks("with the new plan", d.step(plan), tree.Node{Low: 1, High: 2})

	d = joined(t, ts, 0, 0, 4)
	d.now += maxWaitForPlanOfNewStage
	expectBlocks("if no new plan comes", d.step(Tick{}), tree.Node{High: 4})
}
