package cautions

import (
	"reflect"
	"testing"

	"convoy/api"
	"convoy/internal/job/reading"
	"convoy/internal/notice"
)

func TestCautionsAboutInputsReachTheResult(t *testing.T) {
	s := &api.JobStatus{DataWarnings: []string{"odd", "lost: find it"}}
	earlier := Caution{Kind: reading.Ambiguous, Weight: notice.Caution, FromInputs: true, Text: "odd"}
	if got := OfJobs(s); len(got) != 2 || !reflect.DeepEqual(got[0], earlier) {
		t.Errorf("an earlier release's job has %+v", got)
	}
	s.Copies = &api.Copies{Cautions: []*api.Notice{{Name: "new", Weight: "unknown", Text: "odd\x1b"}, {Name: "lost", Weight: "grave", Text: "lost", Remedy: "find it"}}}
	got := OfJobs(s)
	if text := Remarks("advice", got); text != "\ngrave warning: lost: find it\n\nadvice\n\nwarning: odd\\x1b\n" {
		t.Errorf("the result ends with %q", text)
	}
	if n := got[0].Notice(); n != notice.Gravef("lost", "lost").Advise("find it") || got[1].Weight != notice.Caution {
		t.Errorf("cautions %+v", got)
	}
}
