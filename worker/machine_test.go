package worker

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/wire"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	testID     = "job-1"
	testFloats = 40
)

func testJob() *state.Job {
	return state.NewJob(testID, job.Recipe{
		Model: "toy",
		Data: job.Data{
			Name: "toy", Manifest: strings.Repeat("ab", 32), Train: 37, Test: 3,
			Classes: 2, Channels: 1, Height: 1, Width: 1,
		},
		Epochs: 2, Batch: 10, MicroBatches: 4, Seed: 1, Algorithm: job.AlgorithmAuto, Loss: job.LossAuto,
		Optimizer: job.Optimizer{LR: 0.5}, Wire: job.WireFloat32, ArithmeticVersion: job.ArithmeticVersion,
	})
}

// leaderState is the leader's TrainState, some steps into the job.
func leaderState(steps int) *state.TrainState {
	j := testJob()
	s := optim.StateOf(j.UpdateRule, []gradient.Tensor{{Name: "w", Dims: []int{testFloats}}}, make([]float32, testFloats))
	ts := state.NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
	for range steps {
		ts.Apply(gradientOf(ts))
	}
	return ts
}

func gradientOf(ts *state.TrainState) *state.Gradient {
	data := make([]float32, ts.GradientLen(ts.Step()))
	for i := range data {
		data[i] = float32(i + ts.Step())
	}
	g := &state.Gradient{LedgerRow: ts.NewLedgerRow(data, digest.Sums{Examples: ts.Job().StepSequence.At(ts.Step()).Examples}), Data: data}
	if len(data) > 0 {
		g.LedgerRow.Chunks = 1
	}
	return g
}

func from(id string, term uint64, e *api.Envelope, data []float32) MessageReceived {
	e.From, e.Term, e.Job = id, term, testID
	return MessageReceived{bus.Message{Envelope: e, Data: data}}
}

func planFor(term, version uint64, low, high int) MessageReceived {
	return from("r1", term, &api.Envelope{Body: &api.Envelope_Plan{Plan: &api.Plan{Version: version, Leader: "r1", Ranges: []*api.Block{{Low: uint32(low), High: uint32(high)}}}}}, nil)
}

func leaderHeartbeat(ts *state.TrainState) MessageReceived {
	hash, chain := ts.Job().RecipeHash, ts.ChainHash()
	return from("r1", 1, &api.Envelope{Body: &api.Envelope_Head{Head: &api.Head{RecipeHash: hash[:], Leader: "r1", Step: uint64(ts.Step()), Chain: chain[:]}}}, nil)
}

// broadcast is a gradient as the leader sends it: one chunk with the row, or only the row.
func broadcast(g *state.Gradient) []Event {
	if len(g.Data) == 0 {
		return []Event{from("r1", 1, &api.Envelope{Body: &api.Envelope_Row{Row: g.LedgerRow}}, nil)}
	}
	return []Event{from("r1", 1, &api.Envelope{Body: &api.Envelope_Gradient{
		Gradient: &api.Gradient{RecipeHash: g.LedgerRow.RecipeHash, Step: g.LedgerRow.Step, Chunks: 1, Row: g.LedgerRow},
	}}, g.Data)}
}

// driver steps a machine and collects its actions.
type driver struct {
	t   *testing.T
	m   *Machine
	now time.Duration
	got []Action
}

func newDriver(t *testing.T, chunkFloats int) *driver {
	return &driver{t: t, m: NewMachine(MachineConfig{ClusterName: "c", WorkerID: "w1", Incarnation: "i", Threads: 1, ChunkFloats: chunkFloats}), now: time.Minute}
}

func (d *driver) step(events ...Event) []Action {
	d.got = nil
	for _, ev := range events {
		d.got = append(d.got, d.m.Step(d.now, ev)...)
	}
	return d.got
}

// joined returns a driver whose machine has the leader's state and a plan.
func joined(t *testing.T, ts *state.TrainState, chunkFloats, low, high int) *driver {
	t.Helper()
	d := newDriver(t, chunkFloats)
	d.step(planFor(1, 1, low, high))
	d.step(JobPrepared{JobID: testID, Job: ts.Job()})
	d.step(StateFetched{JobID: testID, Snapshot: ts.Snapshot()})
	return d
}

func asked[T Action](actions []Action) (all []T) {
	for _, a := range actions {
		if a, ok := a.(T); ok {
			all = append(all, a)
		}
	}
	return all
}

func partials(actions []Action) (all []*api.Partial) {
	for _, s := range asked[Send](actions) {
		if p := s.Message.GetPartial(); p != nil {
			all = append(all, p)
		}
	}
	return all
}

func computed(step, low, high int) BlockComputed {
	return BlockComputed{Step: step, Block: tree.Node{Low: low, High: high}, GradientOrPredictions: make([]float32, testFloats), LossAndCounts: digest.Sums{Examples: 1}}
}

// A plan for a job makes a worker join, fetch the state, compute and send.
func TestJoinAndCompute(t *testing.T) {
	ts := leaderState(2)
	d := newDriver(t, 0)
	if got := asked[PrepareJob](d.step(planFor(1, 1, 0, 3))); len(got) != 1 || got[0].JobID != testID {
		t.Fatalf("a plan: %v", d.got)
	}
	if got := asked[FetchState](d.step(JobPrepared{JobID: testID, Job: ts.Job()})); len(got) != 1 {
		t.Fatalf("joined: %v", d.got)
	}
	c := asked[ComputeBlocks](d.step(StateFetched{JobID: testID, Snapshot: ts.Snapshot()}))
	if len(c) != 1 || c[0].Step != 2 || !slices.Equal(c[0].Blocks, tree.Cover(0, 3)) {
		t.Fatalf("with the state: %v", d.got)
	}
	p := partials(d.step(computed(2, 0, 2)))
	chain := ts.ChainHash()
	if len(p) != 1 || p[0].High != 2 || string(p[0].Chain) != string(chain[:]) {
		t.Fatalf("computed: %v", d.got)
	}
	if again := partials(d.step(computed(2, 2, 3), ComputationFinished{}, Tick{})); len(again) != 1 {
		t.Errorf("sent %d partials for one node", len(again))
	}
	if len(asked[ComputeBlocks](d.got)) != 0 {
		t.Error("computes the same again")
	}
}

// Gradients that arrive before the first state are kept.
func TestEarlyMessagesAreKept(t *testing.T) {
	ts := leaderState(2)
	d := newDriver(t, 0)
	d.step(planFor(1, 1, 0, 4), JobPrepared{JobID: testID, Job: ts.Job()})
	fetched := ts.Snapshot()
	for range 2 {
		g := gradientOf(ts)
		d.step(broadcast(g)...)
		ts.Apply(g)
	}
	c := asked[ComputeBlocks](d.step(StateFetched{JobID: testID, Snapshot: fetched}))
	if len(c) != 1 || c[0].Step != 4 || c[0].State.Digest() != ts.State().Digest() {
		t.Errorf("computes %v, want step 4", c)
	}
}

// The state does not change while it is computed with. A plan that arrives meanwhile
// counts afterwards.
func TestStateIsLeftAloneWhileComputing(t *testing.T) {
	ts := leaderState(0)
	d := joined(t, ts, 0, 0, 4)
	before := d.m.trainState.State().Digest()
	g := gradientOf(ts)
	d.step(broadcast(g)...)
	d.step(planFor(1, 2, 0, 1), Tick{})
	if d.m.trainState.Step() != 0 || d.m.trainState.State().Digest() != before || len(asked[ComputeBlocks](d.got)) != 0 {
		t.Fatal("the state moved under the computation")
	}
	ts.Apply(g)
	c := asked[ComputeBlocks](d.step(computed(0, 0, 4), ComputationFinished{}))
	if d.m.trainState.State().Digest() != ts.State().Digest() || len(c) != 1 || c[0].Step != 1 || !slices.Equal(c[0].Blocks, tree.Cover(0, 1)) {
		t.Errorf("afterwards: step %d, computes %v", d.m.trainState.Step(), c)
	}
}

// An older plan is ignored. A plan of a new term makes the worker send its results again,
// which maybe only the former leader had.
func TestPlansOfOldAreIgnored(t *testing.T) {
	d := joined(t, leaderState(0), 0, 0, 4)
	d.step(computed(0, 0, 4), ComputationFinished{})
	d.step(planFor(1, 0, 0, 1))
	d.step(planFor(0, 9, 0, 1))
	if d.m.plan.microBatchRanges[0].High != 4 {
		t.Errorf("the plan is %+v", d.m.plan)
	}
	if p := partials(d.step(planFor(2, 1, 0, 4))); len(p) != 1 {
		t.Errorf("%d partials for the new leader, want 1", len(p))
	}
}

// A request makes the worker send lost results again, and compute what was not planned.
func TestWant(t *testing.T) {
	d := joined(t, leaderState(0), 0, 0, 2)
	d.step(computed(0, 0, 2), ComputationFinished{})
	want := func(step uint64, low, high uint32) MessageReceived {
		return from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{Step: step, Low: low, High: high}}}, nil)
	}
	sent := asked[Send](d.step(want(0, 0, 1)))
	if len(sent) != 1 || sent[0].Message.GetProbe().GetHigh() != 2 {
		t.Fatalf("wanted [0,1): %v, want a probe behind [0,2)", sent)
	}
	answer := func(lost uint32) MessageReceived {
		return from("r1", 1, &api.Envelope{Body: &api.Envelope_Credit{Credit: &api.Credit{High: 2, Lost: lost}}}, nil)
	}
	if p := partials(d.step(answer(0))); len(p) != 0 {
		t.Errorf("nothing was lost: %v", p)
	}
	lost := answer(sent[0].Message.GetProbe().Attempt)
	if p := partials(d.step(lost, lost)); len(p) != 1 || p[0].High != 2 {
		t.Errorf("two probes have found [0,2) lost: %v, want it once", p)
	}
	if c := asked[ComputeBlocks](d.step(want(0, 2, 4))); len(c) != 1 || !slices.Equal(c[0].Blocks, tree.Cover(2, 4)) {
		t.Errorf("wanted [2,4): %v", c)
	}
	d.step(computed(0, 2, 4), ComputationFinished{})
	for _, w := range []MessageReceived{want(1, 0, 2), want(0, 2, 2), want(0, 3, 1), want(0, 0, 5), want(0, 1<<31, 1<<31+1)} {
		if got := d.step(w); len(partials(got))+len(asked[ComputeBlocks](got)) != 0 {
			t.Errorf("%v: %v", w.GetWant(), got)
		}
	}
}

// A worker sends a window of chunks ahead of credits. Requested results go before those
// that wait.
func TestPartialsKeepTheWindow(t *testing.T) {
	d := joined(t, leaderState(0), 1, 0, 3)
	credit := func(low, high, chunks uint32) MessageReceived {
		return from("r1", 1, &api.Envelope{Body: &api.Envelope_Credit{Credit: &api.Credit{Low: low, High: high, Chunks: chunks}}}, nil)
	}
	if n := len(partials(d.step(computed(0, 0, 2), computed(0, 2, 3), ComputationFinished{}))); n != wire.FlowControlWindowChunks {
		t.Fatalf("%d chunks without credit, want %d", n, wire.FlowControlWindowChunks)
	}
	if n := len(partials(d.step(credit(0, 2, 8), credit(0, 2, 8), credit(1, 2, 40)))); n != 8 {
		t.Errorf("%d chunks after 8 were acknowledged, want 8", n)
	}
	want := from("r1", 1, &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{Low: 2, High: 3}}}, nil)
	p := partials(d.step(want))
	if len(p) != wire.FlowControlWindowChunks || p[0].Low != 2 {
		t.Errorf("%d chunks after [2,3) was wanted: the credits of [0,2) hold it up", len(p))
	}
	p = partials(d.step(credit(2, 3, testFloats)))
	if len(p) != testFloats-wire.FlowControlWindowChunks || p[0].Low != 2 || p[0].Chunk != testFloats-1-wire.FlowControlWindowChunks {
		t.Errorf("%d chunks follow, want %d of [2,3)", len(p), testFloats-wire.FlowControlWindowChunks)
	}
}

// A leader that is one step behind is offered the gradient. If it is further behind, the
// worker goes back to its state.
func TestOfferToALeaderThatIsBehind(t *testing.T) {
	ts := leaderState(0)
	d := joined(t, ts, 0, 0, 0)
	behind := []MessageReceived{leaderHeartbeat(ts)}
	for range 2 {
		g := gradientOf(ts)
		d.step(broadcast(g)...)
		ts.Apply(g)
		behind = append(behind, leaderHeartbeat(ts))
	}
	rows := 0
	for _, s := range asked[Send](d.step(behind[1])) {
		if row := s.Message.ClosingRow(); row != nil && row.Step == 1 && s.Subject == bus.ReplicaInboxSubject("c", "r1") {
			rows++
		}
	}
	if rows != 1 || len(asked[FetchState](d.got)) != 0 {
		t.Errorf("one step behind: %v", d.got)
	}
	d.now += 2 * minLastGradientSendInterval
	if len(asked[FetchState](d.step(behind[0]))) != 1 {
		t.Errorf("two steps behind: %v", d.got)
	}
	d.step(StateFetched{JobID: testID, Snapshot: leaderState(0).Snapshot()})
	if d.m.trainState.Step() != 0 {
		t.Errorf("it stays at step %d", d.m.trainState.Step())
	}
}

// A worker fetches what the bus has lost: the gradient if only one is missing, else the
// state.
func TestRepair(t *testing.T) {
	for _, c := range []struct {
		ahead int
		state bool
	}{{1, false}, {3, true}} {
		d := joined(t, leaderState(0), 0, 0, 0)
		ts := leaderState(c.ahead)
		d.step(leaderHeartbeat(ts), Tick{})
		if len(asked[FetchGradient](d.got))+len(asked[FetchState](d.got)) != 0 {
			t.Error("fetches at once")
		}
		d.now += wire.MissingGradientFetchDelay + 1
		d.step(Tick{})
		if (len(asked[FetchState](d.got)) == 1) != c.state || (len(asked[FetchGradient](d.got)) == 1) == c.state {
			t.Errorf("%d ahead: %v", c.ahead, d.got)
		}
		d.now += time.Second
		if d.step(Tick{}); len(asked[FetchState](d.got))+len(asked[FetchGradient](d.got)) != 0 {
			t.Error("fetches twice at a time")
		}
		if c.state {
			d.step(StateFetched{JobID: testID, Snapshot: ts.Snapshot()})
		} else {
			d.step(GradientFetched{JobID: testID, Gradient: ts.LastGradient()})
		}
		if d.m.trainState.Step() != c.ahead || d.m.trainState.ChainHash() != ts.ChainHash() {
			t.Errorf("at step %d, want %d", d.m.trainState.Step(), c.ahead)
		}
	}
}

// A gradient that is still arriving is not fetched, however slow it is.
func TestNoRepairOfWhatArrives(t *testing.T) {
	const chunks = 8
	d := joined(t, leaderState(0), 0, 0, 0)
	ts := leaderState(1)
	d.step(leaderHeartbeat(ts), Tick{})
	for i := range chunks - 1 {
		low, high := state.ChunkRange(testFloats, chunks, i)
		chunk := &api.Gradient{RecipeHash: ts.LastGradient().LedgerRow.RecipeHash, Chunk: uint32(i), Chunks: chunks}
		d.now += wire.MissingGradientFetchDelay
		if d.step(from("r1", 1, &api.Envelope{Body: &api.Envelope_Gradient{Gradient: chunk}}, ts.LastGradient().Data[low:high]), Tick{}); len(asked[FetchGradient](d.got)) != 0 {
			t.Fatalf("fetches the gradient after chunk %d", i)
		}
	}
	d.now += wire.MissingGradientFetchDelay + 1
	if len(asked[FetchGradient](d.step(Tick{}))) != 1 {
		t.Error("does not fetch the gradient of which a chunk is missing")
	}
}

// If nobody has a gradient any more, the worker fetches the state.
func TestGoneGradient(t *testing.T) {
	d := joined(t, leaderState(0), 0, 0, 0)
	d.step(leaderHeartbeat(leaderState(1)), Tick{})
	d.now += wire.MissingGradientFetchDelay + 1
	d.step(Tick{})
	if len(asked[FetchState](d.step(GradientFetched{JobID: testID, Err: errors.New("gone")}))) != 1 {
		t.Errorf("got %v", d.got)
	}
}

// A failure to join is reported, tried again, and forgotten after a success.
func TestFailedJoinIsTriedAgain(t *testing.T) {
	ts := leaderState(0)
	d := newDriver(t, 0)
	d.step(planFor(1, 1, 0, 4), JobPrepared{JobID: testID, Err: errors.New("no data")})
	if d.m.jobBlockedReason == "" || len(asked[PrepareJob](d.step(Tick{}))) != 0 {
		t.Error("the problem is not told, or there is no pause")
	}
	d.now += joinRetryDelay
	if len(asked[PrepareJob](d.step(Tick{}))) != 1 {
		t.Fatalf("not tried again: %v", d.got)
	}
	d.step(JobPrepared{JobID: testID, Job: ts.Job()}, StateFetched{JobID: testID, Err: errors.New("no replica answers")})
	d.now += joinRetryDelay
	if len(asked[FetchState](d.step(Tick{}))) != 1 {
		t.Fatalf("the state is not tried again: %v", d.got)
	}
	if d.step(StateFetched{JobID: testID, Snapshot: ts.Snapshot()}); len(asked[ComputeBlocks](d.got)) != 1 || d.m.jobBlockedReason != "" {
		t.Errorf("problem %q after it joined; %v", d.m.jobBlockedReason, d.got)
	}
}

// Answers for a job that was left do not count for the next one.
func TestAnswersOfAnotherJobAreIgnored(t *testing.T) {
	d := joined(t, leaderState(0), 0, 0, 0)
	other := planFor(1, 1, 0, 4)
	other.Job = "job-2"
	if len(asked[ReleaseJob](d.step(other))) != 1 || len(asked[PrepareJob](d.got)) != 1 {
		t.Fatalf("another job: %v", d.got)
	}
	d.step(StateFetched{JobID: testID, Snapshot: leaderState(1).Snapshot()}, JobPrepared{JobID: testID, Err: errors.New("late")},
		GradientFetched{JobID: testID, Err: errors.New("late")})
	if d.m.trainState != nil || d.m.jobBlockedReason != "" || !d.m.joinInFlight || len(asked[FetchState](d.got)) != 0 {
		t.Errorf("trainState %v, problem %q, joining %v", d.m.trainState, d.m.jobBlockedReason, d.m.joinInFlight)
	}
	home := planFor(1, 2, 0, 0)
	home.Job = ""
	if len(asked[ReleaseJob](d.step(home))) != 1 || d.m.outbox.JobID != "" {
		t.Errorf("sent home: %v", d.got)
	}
}

// A state that differs from the leader's is replaced if a replica confirms that. The
// second time, the worker stops computing.
func TestDifferingStateIsReplaced(t *testing.T) {
	ts := leaderState(0)
	d := joined(t, ts, 0, 0, 0)
	spoil := func() {
		g := gradientOf(ts)
		g.LedgerRow.StateDigest = make([]byte, 32)
		if len(asked[FetchGradient](d.step(broadcast(g)...))) != 1 || len(asked[FetchState](d.got)) != 0 {
			t.Fatalf("a row from the bus is believed: %v", d.got)
		}
		d.step(GradientFetched{JobID: testID, Gradient: g})
	}
	spoil()
	if len(asked[FetchState](d.got)) != 1 || d.m.jobBlockedReason != "" {
		t.Fatalf("the first time: %v, problem %q", d.got, d.m.jobBlockedReason)
	}
	d.step(StateFetched{JobID: testID, Snapshot: ts.Snapshot()})
	spoil()
	if d.m.jobBlockedReason == "" {
		t.Error("the second time passes")
	}
	d.step(StateFetched{JobID: testID, Snapshot: ts.Snapshot()}, planFor(1, 2, 0, 4))
	if len(asked[ComputeBlocks](d.got)) != 0 {
		t.Error("it computes with a machine that errs")
	}
}

// Rows that somebody other than the leader puts on the bus never take a worker out of a
// job.
func TestForgedRowsAreHarmless(t *testing.T) {
	ts := leaderState(0)
	d := joined(t, ts, 0, 0, 0)
	for range 5 {
		g := gradientOf(ts)
		forged := *g
		forged.LedgerRow = proto.CloneOf(g.LedgerRow)
		forged.LedgerRow.StateDigest = make([]byte, 32)
		d.step(broadcast(&forged)...)
		d.step(GradientFetched{JobID: testID, Gradient: g})
		ts.Apply(g)
		if d.m.jobBlockedReason != "" || d.m.stateMismatchCount != 0 || d.m.trainState.Step() != ts.Step() {
			t.Fatalf("at step %d of %d, problem %q", d.m.trainState.Step(), ts.Step(), d.m.jobBlockedReason)
		}
	}
}

func TestLeaveSaysSo(t *testing.T) {
	d := joined(t, leaderState(0), 0, 0, 4)
	s := asked[Send](d.step(ShutdownRequested{}))
	if len(s) != 1 || !s[0].Message.GetHello().GetLeaving() {
		t.Errorf("got %v", d.got)
	}
}

// TestALateFailureToJoinIsNoProblem: if a job was left and joined again, a late failure of
// the first attempt does not count. Otherwise it would stay in every hello, and no leader
// would give the worker blocks.
func TestALateFailureToJoinIsNoProblem(t *testing.T) {
	d := newDriver(t, 0)
	ts := leaderState(2)
	idle := planFor(1, 2, 0, 0)
	idle.Job = ""
	d.step(planFor(1, 1, 0, 2), idle)
	if joins := asked[PrepareJob](d.step(planFor(1, 3, 0, 2))); len(joins) != 1 {
		t.Fatalf("%d joins, want another one", len(joins))
	}
	d.step(JobPrepared{JobID: testID, Job: ts.Job()}, StateFetched{JobID: testID, Snapshot: ts.Snapshot()})
	d.step(JobPrepared{JobID: testID, Err: errors.New("no replica has it")})
	d.now += heartbeatInterval
	var hellos []*api.Hello
	for _, s := range asked[Send](d.step(Tick{})) {
		if h := s.Message.GetHello(); h != nil {
			hellos = append(hellos, h)
		}
	}
	if len(hellos) != 1 || hellos[0].Problem != "" || !hellos[0].Ready {
		t.Errorf("it says %v, want that it is ready and well", hellos)
	}
}

// TestResultsOfAnotherStateAreForgotten: results that were computed with another state
// than the leader's are not sent as results of the leader's, even for the same step.
func TestResultsOfAnotherStateAreForgotten(t *testing.T) {
	other := leaderState(2)
	strange := other.Snapshot()
	strange.ChainHash[0]++
	d := newDriver(t, 0)
	d.step(planFor(1, 1, 0, 2), JobPrepared{JobID: testID, Job: other.Job()}, StateFetched{JobID: testID, Snapshot: strange})
	if sent := partials(d.step(computed(2, 0, 2), ComputationFinished{})); len(sent) != 1 {
		t.Fatalf("%d partials, want one of the first state", len(sent))
	}
	if fetches := asked[FetchState](d.step(leaderHeartbeat(other))); len(fetches) != 1 {
		t.Fatalf("%d states fetched, want the leader's", len(fetches))
	}
	d.step(StateFetched{JobID: testID, Snapshot: other.Snapshot()})
	if sent := partials(d.got); len(sent) != 0 {
		t.Errorf("partials of the state before are sent again: %v", sent)
	}
	if work := asked[ComputeBlocks](d.got); len(work) != 1 || len(work[0].Blocks) != 1 {
		t.Errorf("it computes %v, want the node again", work)
	}
}

// A paused job can get other learning rates, and resume before its workers have left it.
func TestAPlanWithAnotherRecipeMakesTheWorkerLoadTheJobAgain(t *testing.T) {
	planOf := func(version uint64, recipe digest.Sum) MessageReceived {
		plan := planFor(1, version, 0, 4)
		plan.Message.GetPlan().RecipeHash = recipe[:]
		return plan
	}
	ts := leaderState(0)
	d := joined(t, ts, testFloats, 0, 4)
	if actions := d.step(planOf(2, ts.Job().RecipeHash)); len(asked[ReleaseJob](actions)) > 0 {
		t.Errorf("the same recipe causes %v", actions)
	}
	if actions := d.step(planOf(3, digest.Of([]byte("other rates")))); len(asked[ReleaseJob](actions)) != 1 {
		t.Errorf("another recipe causes %v", actions)
	}
	// The worker may have read the recipe just before it changed.
	if actions := d.step(JobPrepared{JobID: testID, Job: ts.Job()}); len(asked[ReleaseJob](actions)) != 1 || len(asked[FetchState](actions)) > 0 {
		t.Errorf("a job with the former recipe causes %v", actions)
	}
}
