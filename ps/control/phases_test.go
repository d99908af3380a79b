package control

import (
	"fmt"
	"testing"

	"convoy/api"
)

func TestAdmitAndYield(t *testing.T) {
	admit := func(id string, n uint64) *api.Entry {
		return &api.Entry{Body: &api.Entry_JobAdmit{JobAdmit: &api.JobAdmit{Job: id, Admissions: n, Room: 2}}}
	}
	yield := func(id string, n uint64) *api.Entry {
		return &api.Entry{Body: &api.Entry_JobYield{JobYield: &api.JobYield{Job: id, Admissions: n}}}
	}
	c := newFSM()
	expect := func(want string, entries ...*api.Entry) {
		t.Helper()
		give(c, entries...)
		got := ""
		for _, r := range c.ActiveJobs() {
			got += r.Submit.Job
		}
		if got = fmt.Sprint(got, " and ", c.QueueLen()); got != want {
			t.Errorf("active and queued: %s, want %s", got, want)
		}
	}
	for _, id := range []string{"a", "b", "c"} {
		e := submitEntry(id)
		e.GetJobSubmit().Needs = &api.Needs{Coordinator: 1}
		give(c, e)
	}
	upgrade := &api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: MaxLogVersion}}}
	expect("a and 2", startEntry("a"), commitEntry("a", 0, 2), upgrade)
	expect("ab and 1", admit("b", 0), admit("c", 0)) // no room for c
	expect("ab and 1", yield("a", 0), pausedEntry("a", 2))
	expect("b and 2", checkpointEntry("a", 2))
	expect("ab and 1", admit("a", 0), yield("a", 0), pausedEntry("a", 2)) // a late yield
	expect("a and 2", yield("b", 1), admit("b", 0))                       // a late admission
	expect(" and 2", yield("a", 1), pauseEntry("a", 0), pausedEntry("a", 2))
	expect("old and 2", submitEntry("old"), admit("old", 0), admit("c", 0)) // of unknown size
}

func TestWaitsAfterTheStartAreTimed(t *testing.T) {
	c := newFSM()
	at := func(nowUnixNanos int64, entries ...*api.Entry) {
		for _, e := range entries {
			e.UnixNanos = nowUnixNanos
		}
		give(c, entries...)
	}
	at(1, submitEntry("a"), &api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: MaxLogVersion}}})
	at(5, startEntry("a"), commitEntry("a", 0, 2), pauseEntry("a", 0))
	at(10, pausedEntry("a", 2), checkpointEntry("a", 2))
	at(20, resumeEntry("a", 1))
	at(40, &api.Entry{Body: &api.Entry_JobAdmit{JobAdmit: &api.JobAdmit{Job: "a", Room: 1}}})
	at(100, pauseEntry("a", 2), pausedEntry("a", 2))
	at(300, cancelEntry("a"))
	if got := c.Job("a").IdleNanos; got != 30+200 {
		t.Errorf("idle for %d ns, want 230", got)
	}
}
