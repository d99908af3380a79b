package protocol

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/steptime"
	"convoy/internal/lists"
	"convoy/internal/system/logs"
	"convoy/internal/text"
	"convoy/ps/bandwidth"
	"convoy/ps/selection"
)

// This file tells users and the allocator about the workers' roles.

// helps is how many workers make the job faster. Other jobs may take the rest.
func (s *scheduler) helps() int {
	return cmp.Or(s.roles.SufficientWorkers(), steptime.Units(s.job.Recipe))
}

// whySpare says why a worker is a spare, or returns "".
func (s *scheduler) whySpare(id string) string {
	switch state := s.roles.State(id); {
	case state.Role != selection.Spare:
		return ""
	case state.Reason == selection.NotNeeded && s.summed > 0 && s.summed < s.roles.UsefulWorkers:
		return "the leader sums the gradients of at most " + text.NumberOf(s.summed, "worker")
	case state.Reason == selection.SlowFetch:
		return "it took too long to download the model"
	case state.Reason == selection.NotNeeded:
		return "the job has work for only " + text.NumberOf(min(s.roles.UsefulWorkers, s.roles.MaxWorkers), "worker")
	case state.Reason == selection.Partitioned:
		return s.reach.why(id)
	case state.Reason == selection.SlowLink:
		return fmt.Sprintf("its link %s, which is too slow for what it computes", s.prober.links.of(id).Rates)
	case state.Reason == selection.SlowCores:
		return fmt.Sprintf("it takes %.2f ms for an example, which is too slow for a share", 1000*s.workers[id].speed.train)
	case state.StepTimeWith > 0:
		return fmt.Sprintf("a step took %.1f ms with it, and %.1f ms without", 1000*state.StepTimeWith.Seconds(), 1000*state.StepTimeWithout.Seconds())
	}
	return "its share would save less time than its gradients cost"
}

// retryAt returns when a spare is tried again. If its link or port is the reason, that is tried first.
func (s *scheduler) retryAt(id string) time.Duration {
	switch p := s.reach.ports[id]; s.roles.State(id).Reason {
	case selection.Partitioned:
		return p.cutAt + p.backOff
	case selection.SlowLink:
		return s.prober.nextScanAt()
	}
	return s.roles.NextTrial(id)
}

// describeRole adds a worker's role and link.
func (s *scheduler) describeRole(w *api.WorkerTiming) {
	link := s.prober.links.of(w.Worker)
	w.SendBandwidth, w.ReceiveBandwidth, w.ThinLink = 8*link.Rates[bandwidth.Up], 8*link.Rates[bandwidth.Down], link.Slow()
	if w.Role, w.Spare = string(s.roles.State(w.Worker).Role), s.whySpare(w.Worker); w.Spare == "" {
		return
	}
	if wait := max(s.retryAt(w.Worker)-s.out.Now, s.lastStep, time.Second); wait < s.timeLeft() {
		w.RetrySeconds = wait.Seconds()
	}
}

// leftOut returns the spares for which the job would have work, in order.
func (s *scheduler) leftOut() (ids []string) {
	for id := range sorted(s.workers) {
		if state := s.roles.State(id); state.Role == selection.Spare && state.Reason != selection.NotNeeded {
			ids = append(ids, id)
		}
	}
	return ids
}

// spares names the first workers that are left out, and why.
func (s *scheduler) spares() string {
	switch ids := s.leftOut(); len(ids) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("%s is a spare, because %s", ids[0], s.whySpare(ids[0]))
	default:
		return fmt.Sprintf("%s are spares, the first because %s", lists.First(ids, 3), s.whySpare(ids[0]))
	}
}

// noteSpares logs the workers that have become spares. A trial that confirms the reason gets no line.
func (s *scheduler) noteSpares() {
	maps.DeleteFunc(s.noted, func(id string, why selection.Reason) bool { return s.roles.State(id).Reason != why })
	for _, id := range s.leftOut() {
		if s.noted[id] == 0 {
			s.noted[id] = s.roles.State(id).Reason
			s.out.Log(logs.Event("worker left out", zap.String("worker", id)), "%s is a spare, because %s", id, s.whySpare(id))
		}
	}
}
