package main

import (
	"fmt"
	"io"

	"convoy/api"
	"convoy/data"
	"convoy/internal/text"
)

// printWhy shows the mean step of each worker, and the cause.
func printWhy(w io.Writer, s *api.JobStatus) error {
	t := s.GetTiming()
	if t == nil {
		reason := "steps are measured only while a job takes them"
		if s.GetReason() != "" && !s.GetPhase().Ended() {
			reason = data.Printable(s.GetReason())
		}
		_, err := fmt.Fprintf(w, "job %s is %s: %s\n", s.GetJob(), text.Phase(s.GetPhase()), reason)
		return err
	}
	ms := func(seconds float64) string { return fmt.Sprintf("%.1f ms", 1000*seconds) }
	rows := [][]string{{"WORKER", "SHARE", "COMPUTE", "SEND", "WAIT", "FOR"}}
	for _, k := range t.Workers {
		rows = append(rows, []string{k.Worker, fmt.Sprint(k.MicroBatches), ms(k.ComputeSeconds), ms(k.SendSeconds), ms(k.WaitSeconds), k.WaitsFor})
	}
	if err := table(w, rows, "FOR"); err != nil {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", t.Why)
	return err
}

// timingJSON has the means of a job's last training steps.
type timingJSON struct {
	Steps       uint32             `json:"measured_steps"`
	StepSeconds float64            `json:"step_seconds"`
	HoldSeconds float64            `json:"hold_seconds"` // waiting for coordinators
	Workers     []workerTimingJSON `json:"workers"`
	Cause       string             `json:"cause"`
	Gain        float64            `json:"gain"` // 0 to 1
	Why         string             `json:"why"`
}

type workerTimingJSON struct {
	Worker         string  `json:"worker"`
	MicroBatches   uint32  `json:"micro_batches"`
	ComputeSeconds float64 `json:"compute_seconds"`
	SendSeconds    float64 `json:"send_seconds"`
	WaitSeconds    float64 `json:"wait_seconds"`
	WaitsFor       string  `json:"waits_for,omitempty"`
}

func timingOf(t *api.Timing) *timingJSON {
	if t == nil {
		return nil
	}
	j := &timingJSON{Steps: t.Steps, StepSeconds: t.StepSeconds, HoldSeconds: t.HoldSeconds, Cause: t.Cause, Gain: t.Gain, Why: t.Why}
	for _, k := range t.Workers {
		j.Workers = append(j.Workers, workerTimingJSON{k.Worker, k.MicroBatches, k.ComputeSeconds, k.SendSeconds, k.WaitSeconds, k.WaitsFor})
	}
	return j
}
