package metrics

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestPagesShowWhatTheDocsList: every metric of ours is on a page and in
// docs/metrics.md, and the other way round.
func TestPagesShowWhatTheDocsList(t *testing.T) {
	replica, worker := NewReplica(), NewWorker()
	replica.Refused("/a/method", "malformed")
	text, err := os.ReadFile("../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	_, both, _ := strings.Cut(string(text), "\n## Both\n")
	both, coordinators, _ := strings.Cut(both, "\n## Coordinator\n")
	coordinators, workers, _ := strings.Cut(coordinators, "\n## Worker\n")
	for _, c := range []struct {
		name   string
		of     *Process
		listed string
	}{
		{"coordinator", &replica.Process, both + coordinators},
		{"worker", &worker.Process, both + workers},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.of.Release("v1")
			c.of.Repaired(State, 2)
			c.of.RefusedMessage("partial", "step")
			c.of.Carrier(func() Carried { return Carried{SentBytes: 7} })
			page := pageOf(t, c.of)
			shown, listed := names(page, `(?m)^# TYPE (convoy_\w+) `), names(c.listed, "(?m)^\\| `(convoy_\\w+)` ")
			if len(shown) == 0 || !slices.Equal(shown, listed) {
				t.Errorf("the page shows %v, the docs list %v", shown, listed)
			}
			for _, want := range []string{`convoy_repairs_total{what="state"} 2`, `convoy_bus_refused_total{kind="partial",reason="step"} 1`} {
				if !strings.Contains(page, want+"\n") {
					t.Errorf("no %s in\n%s", want, page)
				}
			}
		})
	}
}

func names(text, pattern string) (list []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		list = append(list, m[1])
	}
	slices.Sort(list)
	return list
}

// pageOf reads a page, which is there no longer than it should be.
func pageOf(t *testing.T, p *Process) string {
	t.Helper()
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- p.Serve(ctx, l) }()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	answer, err := client.Get("http://" + l.Addr().String() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	page, err := io.ReadAll(answer.Body)
	stop()
	if err := errors.Join(err, answer.Body.Close(), <-ended); err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// TestBesideNothing: without an address the process runs alone; with one that is
// taken it does not begin.
func TestBesideNothing(t *testing.T) {
	p, ran := &NewWorker().Process, 0
	run := func(context.Context) error { ran++; return nil }
	if err := p.Beside(t.Context(), "", run); err != nil || ran != 1 {
		t.Errorf("ran %d times: %v", ran, err)
	}
	l, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Beside(t.Context(), l.Addr().String(), run); err == nil || ran != 1 {
		t.Errorf("on a port that is taken it ran %d times: %v", ran, err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}
