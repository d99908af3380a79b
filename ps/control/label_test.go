package control

import (
	"fmt"
	"slices"
	"testing"

	"convoy/api"
	"convoy/job"
)

func TestLabels(t *testing.T) {
	entry := func(l *api.JobLabel) *api.Entry { return &api.Entry{Body: &api.Entry_JobLabel{JobLabel: l}} }
	c, submit, notes := newFSM(), submitEntry("a"), "good"
	submit.GetJobSubmit().Tags = []string{"old", "x"}
	give(c, submit, cancelEntry("a"))
	c.onChange = func(made Change) {
		if len(made.UpdatedJobs) > 0 {
			t.Error("the replica is told of the job's end again")
		}
	}
	before := c.Job("a")
	change := entry(&api.JobLabel{Job: "a", Add: []string{"new", "x"}, Remove: []string{"old"}, Notes: &notes})
	tooMany := &api.JobLabel{Job: "a"}
	for i := range job.MaxTags - 1 {
		tooMany.Add = append(tooMany.Add, fmt.Sprint(i))
	}
	give(c, change, change, entry(tooMany), entry(&api.JobLabel{Job: "a"}), entry(&api.JobLabel{Job: "gone"}))
	if r := c.Job("a"); !slices.Equal(r.Tags, []string{"new", "x"}) || r.Notes != notes || before.Tags[0] != "old" {
		t.Errorf("tags %v and notes %q; the shared record has %v", r.Tags, r.Notes, before.Tags)
	}
}
