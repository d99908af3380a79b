package control

import (
	"bytes"
	"fmt"
	"testing"

	"convoy/api"
	"convoy/job"
)

func updateEntry(id string, turn uint64, priority *int32, workersMax *uint32) *api.Entry {
	return &api.Entry{Body: &api.Entry_JobUpdate{JobUpdate: &api.JobUpdate{Job: id, UpdateTurn: turn, Priority: priority, WorkersMax: workersMax}}}
}

func TestUpdates(t *testing.T) {
	// The notes look like the lines that an update replaces.
	const notes = "a\npriority: 7\nworkers:\n  max: 9"
	file, err := job.Parse([]byte("model: lenet\ndata: digits\nworkers: {min: 3}\naudit: 0.5"), "job.yaml", "notes="+notes)
	if err != nil {
		t.Fatal(err)
	}
	submit := submitEntry("a")
	submit.GetJobSubmit().JobFile, submit.GetJobSubmit().WorkersMin = file.YAML(), 3
	c := sweepFSM(submit)
	first := c.Job("a")
	for _, step := range []struct {
		what    string
		entries []*api.Entry
		want    string // priority, minimum and maximum
	}{
		{"both", []*api.Entry{updateEntry("a", 0, new(int32(5)), new(uint32(4)))}, "5 3 4"},
		{"only the priority", []*api.Entry{updateEntry("a", 1, new(int32(-2)), nil)}, "-2 3 4"},
		{"a late retry", []*api.Entry{updateEntry("a", 0, new(int32(5)), nil), updateEntry("gone", 0, new(int32(5)), nil)}, "-2 3 4"},
		{"below the minimum", []*api.Entry{updateEntry("a", 2, nil, new(uint32(2)))}, "-2 2 2"},
		{"the defaults", []*api.Entry{updateEntry("a", 3, new(int32(0)), new(uint32(0)))}, "0 2 0"},
		{"after a failure", []*api.Entry{failEntry("a"), updateEntry("a", 4, new(int32(1)), nil)}, "1 2 0"},
		{"after the end", []*api.Entry{resumeFailedEntry("a", 0), cancelEntry("a"), updateEntry("a", 5, new(int32(9)), nil)}, "1 2 0"},
	} {
		give(c, step.entries...)
		c = throughSnapshot(t, c)
		s := c.Job("a").Submit
		f, err := job.Parse(s.JobFile, "job.yaml")
		if err != nil {
			t.Fatalf("%s: %v", step.what, err)
		}
		inRecord, inFile := fmt.Sprint(s.Priority, s.WorkersMin, s.WorkersMax), fmt.Sprint(f.Priority, f.Workers.Min, f.Workers.Max)
		if inRecord != step.want || inFile != step.want {
			t.Errorf("%s: the record has %s, and its job file %s; want %s", step.what, inRecord, inFile, step.want)
		}
		if f.Labels.Notes != notes || f.Audit != 0.5 || !bytes.Equal(s.Recipe, first.Submit.Recipe) {
			t.Errorf("%s: more has changed:\n%s", step.what, s.JobFile)
		}
	}
	if first.Submit.Priority != 0 || !bytes.Equal(first.Submit.JobFile, file.YAML()) {
		t.Errorf("a published record has changed: %v", first.Submit)
	}
}

func TestAnUpdateReachesFoldsAndTheScheduler(t *testing.T) {
	c := crossValidation(MaxLogVersion)
	give(c, failEntry("a-fold1"))
	revision := c.JobQueueRevision()
	var told []string
	c.onChange = func(made Change) {
		for _, r := range made.UpdatedJobs {
			told = append(told, r.Submit.Job)
		}
	}
	give(c, updateEntry("a", 0, new(int32(3)), nil))
	for _, r := range c.Jobs() {
		if r.Submit.Priority != 3 {
			t.Errorf("job %s has priority %d", r.Submit.Job, r.Submit.Priority)
		}
	}
	if got := fmt.Sprint(told); got != "[a a-fold2]" || c.JobQueueRevision() == revision {
		t.Errorf("the replica is told of %s, want the active jobs; the queue's revision went from %d to %d", got, revision, c.JobQueueRevision())
	}
}
