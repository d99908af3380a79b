package protocol

import (
	"math"
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// atEvaluation leads w1 to the first evaluation of a job with several labels.
func atEvaluation(t *testing.T) *story {
	r := toyjob.Recipe(4)
	toyjob.SeveralLabels(&r)
	s := &story{t: t, m: leadingOn(t, r, 0), now: wire.TickInterval, workers: []string{"w1"}}
	s.m.jobRecord.Measuring = api.Measuring_MEASURING_REQUIRED
	for s.pass(wire.TickInterval); !s.m.stepSequence().At(s.m.trainState.Step()).Evaluation; {
		s.publishes(s.sends("w1", 0, 4))
	}
	return s
}

// answers has w1 send the whole evaluation with one score replaced.
func (s *story) answers(score float32) []Action {
	root, k := tree.Node{High: 4}, s.m.trainState
	result := s.result("w1", root, false)
	result.Data, result.GetPartial().Answers = toyjob.Answers(s.m.job, k.Step(), root, k.State().Params), true
	result.Data[0] = score
	return s.step(result)
}

// measures carries out the Measure among actions.
func (s *story) measures(actions []Action) []Action {
	s.t.Helper()
	i := slices.IndexFunc(actions, func(a Action) bool { _, is := a.(ComputeMetrics); return is })
	if i < 0 {
		s.t.Fatalf("nothing is measured; notes %q", s.notes)
	}
	return s.step(actions[i].(ComputeMetrics).Run())
}

func TestRowWaitsForMeasured(t *testing.T) {
	s := atEvaluation(t)
	s.publishesNothing("without answers", s.sends("w1", 0, 4))
	asked := s.answers(1)
	meanwhile := s.pass(broadcastReceiverStallTimeout)
	s.publishesNothing("while the leader measures", append(meanwhile, asked...))
	if len(bodies[*api.Envelope_Head](meanwhile)) == 0 {
		t.Error("the leader is silent while it measures")
	}
	if row := s.publishes(s.measures(asked)); len(row.Measured.GetThresholds()) != 2 || row.Chunks != 0 {
		t.Errorf("the row is %v", row)
	}
}

func TestAnswersThatAreNotFiniteEndTheJob(t *testing.T) {
	s := atEvaluation(t)
	doubted := s.measures(s.answers(float32(math.Inf(1)))) // no other worker can compute it too
	s.publishesNothing("with an infinite score", s.measures(doubted))
	if failed := s.m.leader.proposer.failedOrSuspectEntry.GetJobFailed(); failed.GetCause() != api.Cause_CAUSE_DIVERGED {
		t.Errorf("the job ends with %v", failed)
	}
}
