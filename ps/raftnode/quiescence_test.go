package raftnode

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestRestDelaysOnlyRepeatedCalls(t *testing.T) {
	const election = 500 * time.Millisecond
	repeat := raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 7}
	for name, c := range map[string]struct {
		before, ask raft.AppendEntriesRequest
		failure     error
		least, most time.Duration
	}{
		"heartbeat":       {least: election / 4, most: election/2 - 1},
		"same commit":     {before: repeat, ask: repeat, least: idleCommitIndexResendInterval / 2, most: 2 * idleCommitIndexResendInterval},
		"new commit":      {before: repeat, ask: raft.AppendEntriesRequest{PrevLogEntry: 8, LeaderCommitIndex: 8}},
		"entry":           {before: repeat, ask: raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 7, Entries: []*raft.Log{{}}}},
		"after a failure": {before: repeat, ask: repeat, failure: errors.New("refused")},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r quiescence
			r.tryBegin()
			answer := func() error { return nil }
			_ = r.throttleAppend("b", &c.before, election, answer)
			_ = r.throttleAppend("b", &c.before, election, answer)
			_ = r.throttleAppend("c", &c.before, election, func() error { return c.failure })
			began := time.Now()
			_ = r.throttleAppend("b", &c.ask, election, answer)
			if took := time.Since(began); took < c.least || took > c.most {
				t.Errorf("%s: delayed by %v, want %v to %v", name, took, c.least, c.most)
			}
		})
	}
}

func TestEndOfRestReleasesADelayedCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r quiescence
		r.tryBegin()
		made := make(chan struct{}, 2)
		go func() {
			for range 2 {
				_ = r.throttleAppend("b", &raft.AppendEntriesRequest{PrevLogEntry: 7, LeaderCommitIndex: 7}, time.Second, func() error { made <- struct{}{}; return nil })
			}
		}()
		if synctest.Wait(); len(made) != 1 {
			t.Errorf("%d calls at rest, want 1", len(made))
		}
		r.end()
		if synctest.Wait(); len(made) != 2 {
			t.Errorf("%d calls after the rest, want 2", len(made))
		}
	})
}
