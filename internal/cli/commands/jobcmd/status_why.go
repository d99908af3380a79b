package jobcmd

import (
	"fmt"
	"io"

	"convoy/api"
	"convoy/internal/cli"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// PrintWhy shows the mean step of each worker, and the cause.
func PrintWhy(w io.Writer, s *api.JobStatus) error {
	t := s.GetTiming()
	if t == nil {
		reason := "steps are measured only while a job takes them"
		if s.GetReason() != "" && !s.GetPhase().Ended() {
			reason = printable.Text(s.GetReason())
		}
		_, err := fmt.Fprintf(w, "job %s is %s: %s\n", printable.Text(s.GetJob()), text.Phase(s.GetPhase()), reason)
		return err
	}
	ms := func(seconds float64) string { return fmt.Sprintf("%.1f ms", 1000*seconds) }
	rows := [][]string{{"WORKER", "SHARE", "COMPUTE", "SEND", "WAIT", "FOR"}}
	for _, k := range t.Workers {
		rows = append(rows, []string{k.Worker, fmt.Sprint(k.MicroBatches), ms(k.ComputeSeconds), ms(k.SendSeconds), ms(k.WaitSeconds), k.WaitsFor})
	}
	if err := cli.Table(w, rows, "FOR"); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", t.Why)
	return err
}
