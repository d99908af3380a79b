package control

import (
	"testing"

	"convoy/api"
)

// Package job tests which version a job needs.
func TestEntriesWaitForTheVersionThatKnowsThem(t *testing.T) {
	const madeUp = api.MinLogVersion + 1
	defer func(was func(recipe, file []byte) uint32) { jobLogVersion = was }(jobLogVersion)
	jobLogVersion = func(_, file []byte) uint32 { return map[string]uint32{"new_key: 1": madeUp}[string(file)] }
	plain, newer := &api.JobSubmit{}, &api.JobSubmit{JobFile: []byte("new_key: 1")}
	upgrade := func(version uint32) *api.Entry {
		return &api.Entry{Body: &api.Entry_ClusterUpgrade{ClusterUpgrade: &api.ClusterUpgrade{Version: version}}}
	}
	for name, c := range map[string]struct {
		entry *api.Entry
		want  uint32
	}{
		"an upgrade":             {upgrade(madeUp), 0},
		"a commit":               {commitEntry("a", 0, 2), api.MinLogVersion},
		"a plain job":            {&api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: plain}}, api.MinLogVersion},
		"a job with a new key":   {&api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: newer}}, madeUp},
		"a trial with a new key": {&api.Entry{Body: &api.Entry_SweepPart{SweepPart: &api.SweepPart{Jobs: []*api.JobSubmit{plain, newer}}}}, madeUp},
	} {
		if got := RequiredLogVersion(c.entry); got != c.want {
			t.Errorf("%s waits for version %d, want %d", name, got, c.want)
		}
	}
	c := runningAt(api.MinLogVersion)
	if c.LogVersionAtLeast(madeUp) {
		t.Error("the log has the new version before the upgrade")
	}
	if give(c, upgrade(madeUp)); !c.LogVersionAtLeast(madeUp) {
		t.Error("the log lacks the new version after the upgrade")
	}
}
