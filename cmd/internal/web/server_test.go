package web

import (
	"context"
	"iter"
	"net/http/httptest"
	"strings"
	"testing"

	"convoy/api"
	"convoy/client"
)

type fake struct {
	*client.Client
	rows, pauses int
}

func (*fake) List(context.Context) ([]*api.JobStatus, error) {
	return []*api.JobStatus{{Job: "a", Committed: 100_000, Notes: "<img>", Owner: "<img>", Tags: []string{"<img>"}}}, nil
}

func (*fake) Cluster(context.Context) (*api.ClusterStatus, error) { return nil, nil }

func (f *fake) Pause(context.Context, string) (*api.JobStatus, error) {
	f.pauses++
	return nil, nil
}

func (f *fake) Rows(_ context.Context, _ string, step uint64) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		for ; step < 100_000 && yield(&api.LedgerRow{Step: step, Examples: 1, LossSum: 1}, nil); step++ {
			f.rows++
		}
	}
}

func TestRequests(t *testing.T) {
	f := new(fake)
	h := New(f)
	for _, c := range []struct {
		method, url, site string
		code              int
		want              string
	}{
		{"GET", "localhost/?job=a", "none", 200, "&lt;img&gt;"},
		{"GET", "[::1]:80/?job=a&x=time", "none", 200, "Training loss"},
		{"GET", "localhost/?job=b", "none", 404, "no job"},
		{"GET", "localhost/ledger?job=a&from=-1", "none", 400, "whole number"},
		{"POST", "localhost/pause?job=a", "same-origin", 303, ""},
	} {
		r, w := httptest.NewRequest(c.method, "http://"+c.url, nil), httptest.NewRecorder()
		r.Header.Set("Sec-Fetch-Site", c.site)
		h.ServeHTTP(w, r)
		if body := w.Body.String(); w.Code != c.code || !strings.Contains(body, c.want) || strings.Contains(body, "<img") {
			t.Errorf("%v: status %d\n%s", c, w.Code, body)
		}
	}
	if f.rows != 100_000 || f.pauses != 1 {
		t.Errorf("read %d rows and paused %d times, want 100000 and 1", f.rows, f.pauses)
	}
}
