package allocator

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/system/host"
)

// waits says what each job without workers waits for. If no job has any, the active ones know
// more about it themselves.
func (s *shares) waits() map[string]string {
	all := map[string]string{}
	for _, j := range s.claims {
		if !j.Active || j.gets == 0 && j.UsefulWorkers > 0 && len(s.chosen) > 0 {
			all[j.ID] = s.obstacle(j)
		}
	}
	return all
}

func (s *shares) obstacle(j *claim) string {
	if j.gets > 0 {
		return "starting"
	}
	if able := s.able(j); able < j.MinWorkers {
		text := fmt.Sprintf("waiting for workers: it needs %d, and %d of %d can work on it", j.MinWorkers, able, len(s.Workers))
		if slices.ContainsFunc(s.Workers, func(w Worker) bool { return j.exceeds(&w) }) {
			text += fmt.Sprintf("; each needs %s of memory", host.Bytes(j.WorkerMemory))
		}
		return text
	}
	if j.lacksMemory {
		return fmt.Sprintf("waiting for %s of memory on the coordinators%s", host.Bytes(j.Memory), s.users(j))
	}
	return "waiting for workers" + s.users(j)
}

const inUse = ": in use by "

// Displaced reports whether a job with this reason to wait only waits for other jobs.
func Displaced(wait string) bool { return strings.Contains(wait, inUse) }

// users names the jobs that run in place of j.
func (s *shares) users(j *claim) string {
	if len(s.chosen) == 0 {
		return ""
	}
	text := inUse + s.chosen[0].ID
	if n := len(s.chosen) - 1; n > 0 {
		text += fmt.Sprintf(" and %d more", n)
	}
	if s.chosen[len(s.chosen)-1].Priority > j.Priority {
		text += ", with a higher priority"
	}
	return text
}

const maxLine = 32 // jobs in Decision.QueueFront

// upcoming gives an imagined worker to one waiting job after the other. That spoils the shares,
// so it comes last.
func (s *shares) upcoming() (line []string) {
	for _, j := range s.claims {
		j.closed = j.gets > 0 || j.UsefulWorkers == 0
	}
	for j := s.next(); j != nil && len(line) < maxLine; j = s.next() {
		line, j.closed = append(line, j.ID), true
		j.owner.gets++
		j.sweep.gets++
	}
	return line
}
