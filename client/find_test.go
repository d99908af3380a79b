package client

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"convoy/api"
	"convoy/internal/test/testenv"
)

func among(jobs []*api.JobStatus) func(Query) ([]*api.JobStatus, int, error) {
	return func(q Query) ([]*api.JobStatus, int, error) { return q.Among(jobs) }
}

func TestFind(t *testing.T) {
	var jobs []*api.JobStatus
	for id, name := range map[string]string{"lr-01-aza8px": "lr-01", "lr-02-b7cccc": "lr-02", "lr-02-b9dddd": "lr-02", "lr-01-long-q3v9qa": "lr-01-long", "lr": "lr"} {
		jobs = append(jobs, &api.JobStatus{Job: id, Name: name})
	}
	for name, want := range map[string]string{
		"lr-01-aza8px": "lr-01-aza8px",
		"lr":           "lr",           // an id, and the beginning of all others
		"lr-01":        "lr-01-aza8px", // a name, and the beginning of another job's
		"lr-01-l":      "lr-01-long-q3v9qa",
		"LR-02-b9":     "lr-02-b9dddd",
	} {
		if got, err := find(name, among(jobs)); err != nil || got != want {
			t.Errorf("%q: %q, %v; want %q", name, got, err, want)
		}
	}
	for name, want := range map[string][]string{
		"lr-02":   {"2 jobs", "lr-02-b7cccc", "lr-02-b9dddd", "type more"},
		"*long":   {"there is no job"},
		"lr-0":    {"4 jobs"},
		"lr-03":   {"did you mean"},
		"lenet-5": {"there are", "lr-01-aza8px"},
		"":        {"there is no job"},
	} {
		got, err := find(name, among(jobs))
		for _, w := range want {
			if err == nil || !strings.Contains(err.Error(), w) {
				t.Errorf("%q: %q, %v; want an error with %q", name, got, err, w)
			}
		}
	}
	if _, err := find("x", among(nil)); err == nil || !strings.Contains(err.Error(), "job submit") {
		t.Errorf("without jobs: %v", err)
	}
}

// closedPorts are addresses of this machine where nobody listens.
func closedPorts(t *testing.T, n int) string {
	t.Helper()
	var list []string
	for range n {
		list = append(list, testenv.ReserveAddress(t))
	}
	return strings.Join(list, ",")
}

// TestRefusedIsToldAtOnce: a limit of hours is not waited for, unless the caller says so.
func TestRefusedIsToldAtOnce(t *testing.T) {
	for _, addresses := range []int{1, 3} {
		c, err := Dial(closedPorts(t, addresses), Options{Timeout: time.Hour, FailFast: true})
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.List(context.Background())
		var unreachable *UnreachableError
		if !errors.As(err, &unreachable) || len(unreachable.Addresses) != addresses || !strings.Contains(err.Error(), "refused") {
			t.Errorf("%d addresses: %v", addresses, err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		c, begun := dialFakes(t, time.Minute, nil), time.Now()
		if _, err := c.List(t.Context()); err == nil || time.Since(begun) < time.Minute-retryMost {
			t.Errorf("without FailFast: %v after %v", err, time.Since(begun))
		}
	})
}
