package control

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"convoy/api"
)

func TestUnreportedEnds(t *testing.T) {
	c := newFSM()
	end := func(id string) {
		give(c, submitEntry(id), &api.Entry{Body: &api.Entry_JobCancel{JobCancel: &api.JobCancel{Job: id}}})
	}
	want := func(next string, pending int) {
		t.Helper()
		if r := c.WebhookStatus(); r.NextJobToReport.GetSubmit().GetJob() != next || r.PendingCalls != pending {
			t.Fatalf("%+v, want %d with %q first", r, pending, next)
		}
	}
	end("old")
	give(c, &api.Entry{Body: &api.Entry_WebhookSwitch{WebhookSwitch: &api.WebhookSwitch{On: true}}})
	want("", 0)
	end("a")
	end("a")
	end("b")
	give(c, &api.Entry{Body: &api.Entry_JobDelete{JobDelete: &api.JobDelete{Jobs: []string{"a"}}}})

	var snapshot bytes.Buffer
	if err := writeSnapshot(&snapshot, c.State()); err != nil {
		t.Fatal(err)
	}
	c = newFSM()
	if err := c.Restore(io.NopCloser(&snapshot)); err != nil {
		t.Fatal(err)
	}
	want("a", 2)
	done := &api.Entry{Body: &api.Entry_WebhookDone{WebhookDone: &api.WebhookDone{Job: "a"}}}
	give(c, done, done)
	want("b", 1)
	for i := range maxPendingWebhookCalls {
		end(fmt.Sprint("j", i))
	}
	want("j0", maxPendingWebhookCalls)
}
