package runs

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/system/host"
	"convoy/internal/text"
)

// Extracting writes how far a job's workers are with the features of its frozen layers or with its
// teacher's answers, or "".
func Extracting(s *api.JobStatus) string {
	x := s.GetExtraction()
	if x == nil {
		return ""
	}
	what := cmp.Or(text.If(x.Teacher, "the teacher's answers"), "the frozen layers' features")
	return fmt.Sprintf("computing %s: %s of %s images", what, cmp.Or(text.Grouped(int(x.Done)), "0"), text.Grouped(int(x.Total)))
}

// Loading writes what a worker has downloaded for its job, and how long it has waited for that.
// It returns "" if there is nothing.
func Loading(w *api.WorkerStatus) string {
	l := w.GetLoading()
	if l == nil {
		return ""
	}
	parts := []string{host.Bytes(int64(l.Bytes))}
	if l.OfBytes > 0 {
		parts[0] += " of " + host.Bytes(int64(l.OfBytes))
	}
	if waited := time.Duration(l.WaitedNanos); waited >= time.Second {
		parts = append(parts, "waited "+text.Roughly(waited))
	}
	if time.Duration(l.WaitingNanos) >= time.Second {
		parts = append(parts, "waits now")
	}
	return strings.Join(parts, ", ")
}
