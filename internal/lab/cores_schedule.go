package lab

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"convoy/internal/lists"
	"convoy/internal/numeric/threads"
)

// A barrier is the start and the end of a run on several threads. Its cost grows with their number,
// because each writes to the same cache line when it enters and leaves.
const (
	BarrierBase      = 1000 * time.Nanosecond
	BarrierPerThread = 200 * time.Nanosecond
)

func barrier(threads int) time.Duration { return BarrierBase + time.Duration(threads)*BarrierPerThread }

// These are the reasons for which threads wait.
const (
	Serial   = "serial"    // one thread computes
	FewTasks = "few tasks" // too few, or too uneven
	Barriers = "barriers"
)

// A Schedule is how timed spans would run on real cores, if a task took as long there. Each task goes
// to the thread that is free first, and each item to the team that is (Graham, "Bounds on
// multiprocessing timing anomalies", 1969).
type Schedule struct {
	Path     time.Duration // from the first task to the last
	Work     time.Duration // of all threads
	Barriers int           // on the path
	idle     map[WaitingPlace]time.Duration
}

// A WaitingPlace is a place where threads wait.
type WaitingPlace struct {
	Name   string `json:"name"`
	Kernel string `json:"kernel,omitempty"` // the job of the run in which, or before which, they wait
	Cause  string `json:"cause"`
}

// A WaitingShare is the share of all threads' time that they wait in a part.
type WaitingShare struct {
	WaitingPlace
	Share float64 `json:"share"`
}

// Add schedules spans after the earlier ones.
func (s *Schedule) Add(spans []threads.Span) {
	if s.idle == nil {
		s.idle = map[WaitingPlace]time.Duration{}
	}
	path, barriers := s.follow(spans)
	s.Path, s.Barriers = s.Path+path, s.Barriers+barriers
}

// follow returns the length of a pool's or a team's spans, and their barriers.
func (s *Schedule) follow(spans []threads.Span) (path time.Duration, barriers int) {
	for _, span := range spans {
		n, name := time.Duration(span.Threads), cmp.Or(strings.TrimSpace(span.Name+" "+span.Phase), "start")
		path, s.Work = path+span.Serial, s.Work+span.Serial
		s.idle[WaitingPlace{name, span.Job, Serial}] += (n - 1) * span.Serial
		lengths, clocks, within := span.Tasks, make([]time.Duration, cmp.Or(span.Teams, span.Threads)), 0
		for _, item := range span.Items {
			length, b := s.follow(item)
			lengths, within = append(lengths, length), within+b
		}
		var sum time.Duration
		for _, length := range lengths {
			clocks[slices.Index(clocks, slices.Min(clocks))] += length
			sum += length
		}
		longest, cause := slices.Max(clocks), FewTasks
		if span.Teams == 0 {
			s.Work += sum
		} else {
			barriers, sum = barriers+within/span.Teams, sum*n/time.Duration(span.Teams)
		}
		if len(lengths) == 1 {
			cause = Serial
		}
		s.idle[WaitingPlace{name, span.Job, cause}] += n*longest - sum
		// Other goroutines take their share of the cores, and are serial work if they last longer.
		length := max(longest+span.Beside/n, span.Beside)
		s.idle[WaitingPlace{Name: "other goroutines", Cause: Serial}] += n*(length-longest) - span.Beside
		path, s.Work = path+length, s.Work+span.Beside
		if len(lengths) > 1 && n > 1 {
			path, barriers = path+barrier(span.Threads), barriers+1
			s.idle[WaitingPlace{Name: "all operators", Cause: Barriers}] += n * barrier(span.Threads)
		}
	}
	return path, barriers
}

// Losses returns the parts in which that many threads wait longest, and the shares by cause. Parts
// that share a kernel and a cause count as one, under the name of the worst.
func (s *Schedule) Losses(threads, most int) (parts []WaitingShare, causes map[string]float64) {
	causes = map[string]float64{Serial: 0, FewTasks: 0, Barriers: 0}
	var all []WaitingShare
	for part, idle := range s.idle {
		share := idle.Seconds() / s.Path.Seconds() / float64(threads)
		all, causes[part.Cause] = append(all, WaitingShare{part, share}), causes[part.Cause]+share
	}
	largest := func(a, b WaitingShare) int { return cmp.Or(cmp.Compare(b.Share, a.Share), cmp.Compare(a.Name, b.Name)) }
	slices.SortFunc(all, largest)
	for _, l := range all {
		switch i := slices.IndexFunc(parts, func(p WaitingShare) bool { return p.Kernel == l.Kernel && p.Cause == l.Cause }); {
		case l.Share <= 0:
		case i < 0:
			parts = append(parts, l)
		default:
			parts[i].Name, parts[i].Share = strings.TrimSuffix(parts[i].Name, others)+others, parts[i].Share+l.Share
		}
	}
	slices.SortFunc(parts, largest)
	return parts[:min(most, len(parts))], causes
}

const others = " and others"

// typical returns the spans of the first call, with each time replaced by its median over the calls
// that have the same spans. A single disturbed task would otherwise hold up all threads.
func typical(calls [][]threads.Span) []threads.Span {
	spans := slices.Clone(calls[0])
	calls = slices.DeleteFunc(slices.Clone(calls), func(c []threads.Span) bool {
		return !slices.EqualFunc(c, spans, func(a, b threads.Span) bool { return len(a.Tasks) == len(b.Tasks) && len(a.Items) == len(b.Items) })
	})
	for i := range spans {
		s := &spans[i]
		s.Serial = Median(lists.Map(calls, func(c []threads.Span) time.Duration { return c[i].Serial }))
		s.Tasks, s.Items = slices.Clone(s.Tasks), slices.Clone(s.Items)
		for k := range s.Tasks {
			s.Tasks[k] = Median(lists.Map(calls, func(c []threads.Span) time.Duration { return c[i].Tasks[k] }))
		}
		for k := range s.Items {
			s.Items[k] = typical(lists.Map(calls, func(c []threads.Span) []threads.Span { return c[i].Items[k] }))
		}
	}
	return spans
}
