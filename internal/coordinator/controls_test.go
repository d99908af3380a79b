package coordinator

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/lists"
)

// withWorkers starts a cluster whose machine "host" has two live workers, and whose machine "off" has a
// lost one. It returns a client of the follower.
func withWorkers(t *testing.T) (*cluster, api.ControlsClient) {
	c := startCluster(t, 2)
	c.group.update(func() {
		c.group.workers = []*api.WorkerStatus{
			{Id: "host-1-abcd", Machine: "host", Threads: 1},
			{Id: "host-2-abcd", Machine: "host", Threads: 1},
			{Id: "w1", Machine: "w1", Threads: 1},
			{Id: "off-1-abcd", Machine: "off", Problem: "lost"},
		}
	})
	return c, api.NewControlsClient(c.conn("r2"))
}

func TestFindMachines(t *testing.T) {
	c, controls := withWorkers(t)
	m, err := controls.FindMachines(c.ctx(), &api.FindMachinesRequest{Names: []string{"off-1-abcd", "host-2-abcd", "host"}})
	if err != nil {
		t.Fatal(err)
	}
	if names := lists.Map(m.Machines, (*api.MachineStatus).GetName); !slices.Equal(names, []string{"host", "off"}) {
		t.Fatalf("the machines are %v", names)
	}
	if len(m.Machines[0].Workers) != 2 || len(m.Machines[1].Workers) != 0 || m.WorkersInService != 3 {
		t.Errorf("the live workers are wrong: %v", m)
	}
	_, err = controls.FindMachines(c.ctx(), &api.FindMachinesRequest{Names: []string{"w1", "w2"}})
	if wantCode(t, err, codes.NotFound); !strings.HasSuffix(err.Error(), `"w2": the machines are host, off, w1`) {
		t.Errorf("an unknown name: %v", err)
	}
	for _, n := range []int{0, maxMachinesPerCall + 1} {
		_, err = controls.FindMachines(c.ctx(), &api.FindMachinesRequest{Names: slices.Repeat([]string{"w1"}, n)})
		wantCode(t, err, codes.InvalidArgument)
	}
}

func TestALateDrainUndoesNothing(t *testing.T) {
	c, controls := withWorkers(t)
	change := func(drained bool, turn uint64, reason string) (*api.Machines, error) {
		return controls.ChangeDrains(c.ctx(), &api.DrainChange{Turns: map[string]uint64{"host": turn}, Drained: drained, Reason: reason})
	}
	for range 2 { // the second call is a retry
		if m, err := change(true, 0, "fan"); err != nil || m.WorkersInService != 1 {
			t.Errorf("drain: %v, %v", m, err)
		}
	}
	_, err := change(false, 1, "")
	wantCode(t, err, codes.OK)
	_, err = change(true, 0, "fan")
	wantCode(t, err, codes.FailedPrecondition)
	for _, reason := range []string{"two\nlines", strings.Repeat("x", maxDrainReasonLength+1)} {
		_, err = change(true, 2, reason)
		wantCode(t, err, codes.InvalidArgument)
	}
	if drains := c.group.fsm.Drains(); len(drains) > 0 {
		t.Errorf("the drains are %v", drains)
	}
}

func TestUpdateChecksItsValues(t *testing.T) {
	c := startCluster(t, 1)
	id := c.submit("r1")
	for _, wrong := range []*api.JobUpdate{{Job: id}, {Job: id, Priority: new(int32(101))}, {Job: id, WorkersMax: new(uint32(1 << 20))}} {
		_, err := api.NewControlsClient(c.conn("r1")).UpdateJob(c.ctx(), wrong)
		wantCode(t, err, codes.InvalidArgument)
	}
}

// failAndResume lets a job fail, and resumes it by a call at the given turn.
func (c *cluster) failAndResume(id string, turn uint64) *api.JobRecord {
	c.t.Helper()
	c.group.update(func() { c.group.apply(&api.Entry{Body: &api.Entry_JobFailed{JobFailed: &api.JobFailed{Job: id}}}) })
	if _, err := c.jobs("r1").Resume(c.ctx(), &api.TurnRequest{Job: id, Turn: &turn}); err != nil {
		c.t.Fatal(err)
	}
	return c.group.fsm.Job(id)
}

func TestLateCallsLeaveAResumedJobAlone(t *testing.T) {
	c := startCluster(t, 1)
	id := c.submit("r1")
	c.failAndResume(id, 0)
	c.group.set(id, func(j *api.JobStatus) { j.ResumedFailures = 1 })
	late := &api.JobRequest{Job: id, ResumedFailures: new(uint32(0))}
	_, err := c.jobs("r1").Cancel(c.ctx(), late)
	wantCode(t, err, codes.OK)
	_, err = api.NewControlsClient(c.conn("r1")).CancelJobs(c.ctx(), &api.CancelJobsRequest{Jobs: []*api.JobRequest{late}})
	wantCode(t, err, codes.OK)
	if r := c.group.fsm.Job(id); r.Phase != api.Phase_PHASE_QUEUED {
		t.Errorf("after late cancellations the job is %v", r.Phase)
	}
	if r := c.failAndResume(id, 0); r.Phase != api.Phase_PHASE_FAILED {
		t.Errorf("after its second failure and a late resume the job is %v", r.Phase)
	}
}
