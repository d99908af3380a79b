package coordinator

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/ps/control"
)

// Jobs a to e have 10 bytes each. Sets X and Y have 100 of their own and share 1000.
func TestRetentionChooses(t *testing.T) {
	second := func(n int64) int64 { return n * int64(time.Second) }
	for policy, want := range map[*api.Retention]string{
		{MaxJobs: 3}: "", {MaxJobs: 2}: "b", {MaxJobs: 1}: "bc",
		{MaxAgeSeconds: 801}: "", {MaxAgeSeconds: 799}: "bX", {MaxAgeSeconds: 1}: "bcX",
		{MaxBytes: 1250}: "", {MaxBytes: 1240}: "b", {MaxBytes: 1140}: "bX", {MaxBytes: 1139}: "bcX", {MaxBytes: 1}: "bcX",
	} {
		v := &storageInventory{datasetsByDigest: map[string]datasetDiskUsage{}, refCountByFile: map[string]int{}}
		for _, name := range []string{"X", "Y"} {
			v.addDataset(name, control.DatasetInfo{}, core.Manifest{Shards: []core.Shard{{SHA256: name, Bytes: 100}, {SHA256: "both", Bytes: 1000}}})
		}
		for i, r := range []*api.JobRecord{
			{DataSet: "Y", EndedUnixNanos: second(100), Tags: []string{"keep"}},
			{DataSet: "X", EndedUnixNanos: second(200)},
			{DataSet: "Y", EndedUnixNanos: second(300)},
			{EndedUnixNanos: second(990)},
			{},
		} {
			r.Submit = &api.JobSubmit{Job: "abcde"[i : i+1]}
			v.addJob(r, r.EndedUnixNanos > 0, nil)
			v.jobs[i].diskBytes = 10
		}
		pass := &retentionPass{storageInventory: v, policy: policy, now: time.Unix(1000, 0), gracePeriod: time.Minute}
		pass.selectJobsAndDatasets()
		got := ""
		for _, j := range pass.jobsToDelete {
			got += j.Submit.Job
		}
		for _, set := range pass.datasetsToDelete {
			got += set.Manifest
		}
		if got != want {
			t.Errorf("%v deletes %q, want %q", policy, got, want)
		}
	}
}

// Job a has two folds, each with a copy of the data. Job b is newer.
func TestRetentionTakesACrossValidationWhole(t *testing.T) {
	for _, c := range []struct {
		maxJobs int64
		tags    []string
		want    string
	}{{2, nil, ""}, {1, nil, " a-fold1 a-fold2 a copy1 copy2"}, {1, []string{control.RetentionKeepTag}, ""}} {
		v := &storageInventory{datasetsByDigest: map[string]datasetDiskUsage{}, refCountByFile: map[string]int{}}
		a := &api.JobRecord{Submit: &api.JobSubmit{Job: "a"}, EndedUnixNanos: 3, Tags: c.tags}
		for fold := range 2 {
			set := fmt.Sprint("copy", fold+1)
			v.addDataset(set, control.DatasetInfo{}, core.Manifest{})
			v.addJob(&api.JobRecord{Submit: &api.JobSubmit{Job: job.FoldID("a", fold)}, DataSet: set, EndedUnixNanos: 1}, true, a)
		}
		v.addJob(a, true, nil)
		v.addJob(&api.JobRecord{Submit: &api.JobSubmit{Job: "b"}, EndedUnixNanos: 4}, true, nil)
		pass := &retentionPass{storageInventory: v, policy: &api.Retention{MaxJobs: c.maxJobs}, now: time.Unix(1000, 0)}
		pass.selectJobsAndDatasets()
		got := ""
		for _, j := range pass.jobsToDelete {
			got += " " + j.Submit.Job
		}
		for _, set := range pass.datasetsToDelete {
			got += " " + set.Manifest
		}
		if got != c.want {
			t.Errorf("at most %d jobs, with the tags %v: %q goes, want %q", c.maxJobs, c.tags, got, c.want)
		}
	}
}

func (c *cluster) cancelled(request string) string {
	c.t.Helper()
	reply, err := c.jobs("r1").Submit(c.ctx(), &api.SubmitRequest{RequestId: request, JobFile: []byte(digitsJob)})
	if err == nil {
		_, err = c.jobs("r1").Cancel(c.ctx(), &api.JobRequest{Job: reply.Job.Job})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return reply.Job.Job
}

func TestNextLeaderRetains(t *testing.T) {
	c := startCluster(t, 3)
	const first = "request-of-a-test-01"
	older, newer := c.cancelled(first), c.cancelled("request-of-a-test-02")
	for _, dry := range []bool{true, false} {
		c.group.lead("r1")
		reply, err := api.NewStorageClient(c.conn("r3")).Retain(c.ctx(), &api.RetainRequest{Policy: &api.Retention{MaxJobs: 1}, DryRun: dry})
		if due := reply.GetDue().GetJobs(); len(due) != 1 || due[0].Job != older {
			t.Fatalf("%v, %v: want %s due", reply, err, older)
		}
		c.group.lead("r2")
		if err := c.servers["r2"].storage.applyRetention(c.ctx(), 0); err != nil || c.group.fsm.IsJobDeleted(older) == dry || c.group.fsm.IsJobDeleted(newer) {
			t.Errorf("dry run %t: %v, %d jobs left", dry, err, len(c.group.fsm.Jobs()))
		}
	}
	_, err := c.jobs("r1").Submit(c.ctx(), &api.SubmitRequest{RequestId: first, JobFile: []byte(digitsJob)})
	wantCode(t, err, codes.AlreadyExists)
}

func TestCollidingIDs(t *testing.T) {
	var first, second string
	for seen := map[string]string{}; first == ""; {
		second = fmt.Sprintf("request-%016d", len(seen))
		id := job.ID("", second)
		first, seen[id] = seen[id], second
	}
	c := startCluster(t, 1)
	if a, b, retry := c.cancelled(first), c.cancelled(second), c.cancelled(second); a == b || b != retry {
		t.Errorf("jobs %s and %s, and %s for the retry", a, b, retry)
	}
}

func TestFullDisksRefuseJobs(t *testing.T) {
	c := startCluster(t, 1)
	old := c.cancelled("request-of-a-test-01")
	c.servers["r1"].measureDisk = func() *api.DiskSpace { return &api.DiskSpace{Free: 1, MinFree: 2} }
	_, err := c.jobs("r1").Submit(c.ctx(), &api.SubmitRequest{RequestId: "request-of-a-test-02", JobFile: []byte(digitsJob)})
	wantCode(t, err, codes.ResourceExhausted)
	if !strings.Contains(fmt.Sprint(err), "job delete "+old) {
		t.Errorf("%v: want the command that deletes %s", err, old)
	}
}
