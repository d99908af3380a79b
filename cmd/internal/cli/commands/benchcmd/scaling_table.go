package benchcmd

import (
	"fmt"
	"io"
	"runtime"
	"strings"

	"convoy/cmd/internal/cli"
	"convoy/internal/lab"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

// jobOf names the job of a result.
func jobOf(r lab.ScalingResult) string { return r.Model + text.If(r.Data != "", " on "+r.Data) }

// conditions says how and where a result was measured.
func conditions(r lab.ScalingResult) string {
	where := fmt.Sprintf("one machine with %s (%s)", text.NumberOf(r.CPUs, "CPU"), runtime.GOARCH)
	if r.Cluster != "" {
		where = "cluster " + r.Cluster
	}
	return fmt.Sprintf("%s scaling, %s", r.Mode, where) +
		text.If(r.Threads > 0, ", "+text.NumberOf(r.Threads, "thread")+" a worker") +
		text.If(r.SimulateSeconds > 0, fmt.Sprintf("; computing is simulated by sleeping %.0f ms", 1000*r.SimulateSeconds)) +
		linkRates(r) + linkFaults(r.Delay, r.Loss)
}

// linkRates continues a heading with the rates of the processes' links.
func linkRates(r lab.ScalingResult) string {
	var unequal []string
	for _, w := range r.WorkerLinks {
		if w.Link != r.Link {
			unequal = append(unequal, w.Worker+" has a link of "+w.Link)
		}
	}
	if len(unequal) > 0 {
		return fmt.Sprintf("; %s, and each other process one of %s", strings.Join(unequal, ", "), r.Link)
	}
	return text.If(r.Link != "", "; each process has a link of "+r.Link)
}

// linkFaults continues a heading with the links' delay in seconds and their loss in percent.
func linkFaults(delay, loss float64) string {
	return text.If(delay > 0, fmt.Sprintf("; links delay packets by %.4g ms", 1000*delay)) + text.If(loss > 0, fmt.Sprintf("; links lose %.4g %% of the packets", 100*loss))
}

// baselines says what the speed-ups over one worker refer to.
func baselines(r lab.ScalingResult) string {
	return strings.Join(lists.Map(r.Baselines, func(b lab.Baseline) string {
		source := b.Worker + " as the cluster's only worker"
		if b.Correction != "" {
			source = "corrected"
		}
		return fmt.Sprintf("%s images/s (%s%s)", text.Significant(b.ImagesPerSec), source,
			text.If(len(r.Baselines) > 1, ", "+text.NumberOf(b.Replicas, "coordinator")))
	}), ", ")
}

// trainBaseline says what the speed-ups over `train` refer to, and how that figure was obtained.
func trainBaseline(r lab.ScalingResult) string {
	return fmt.Sprintf("%s images/s (%s%s%s)", text.Significant(r.Train.ImagesPerSec), r.Train.Basis,
		text.If(r.Train.Worker != "", " from the compute time of "+r.Train.Worker), text.If(r.SimulateSeconds > 0, ", with simulated computation"))
}

// PrintScaling prints the tables of `bench scaling`.
func PrintScaling(w io.Writer, r lab.ScalingResult) error {
	out := cli.Printer{To: w}
	out.Printf("%s, %s\n\n", jobOf(r), conditions(r))
	rows := [][]string{{"COORDINATORS", "WORKERS", "IMAGES/S", "SPEED-UP", "EFFICIENCY", "MIN", "MAX", "MS/STEP", "BATCH", "COMPUTE", "WAIT", "COMMUNICATION", "DIGEST", "BUSY"}}
	for _, p := range r.Points {
		rows = append(rows, []string{
			fmt.Sprint(p.Replicas), fmt.Sprint(p.Workers), text.Significant(p.ImagesPerSec), fmt.Sprintf("%.2f", p.SpeedUp), wholePercent(p.Efficiency),
			text.Significant(p.Min), text.Significant(p.Max), text.Significant(1000 * p.StepSeconds), fmt.Sprint(p.Batch),
			wholePercent(p.Compute), wholePercent(p.Wait), wholePercent(p.Communication),
			text.Short(p.Digest), p.BusyText(),
		})
	}
	out.Table(layout.Table{Keys: 2, Second: "BATCH"}, rows)
	out.Printf("\n")
	out.Table(layout.Table{Keys: 2, Second: "BUSIEST LINK"}, stepCosts(r))
	out.Printf("\n")
	out.Table(layout.Table{Keys: 2}, gainsOverTrain(r))
	out.Printf("\n")
	out.Printf("baseline: %s\n", baselines(r))
	out.Printf("`train` on one machine: %s\n", trainBaseline(r))
	if r.Mode == lab.Strong && r.OneHash {
		out.Printf("one digest for all of them after %d steps\n", r.Points[0].DigestStep)
	}
	for _, d := range r.Disturbances {
		out.Printf("warning: %s\n", d)
	}
	out.Printf("%s\n", r.Verdict)
	return out.Err
}

// gainsOverTrain returns a table of what each cluster gains over `train` on one machine.
func gainsOverTrain(r lab.ScalingResult) [][]string {
	rows := [][]string{{"COORDINATORS", "WORKERS", "SPEED-UP OVER TRAIN", "EFFICIENCY OVER TRAIN"}}
	for _, p := range r.Points {
		rows = append(rows, []string{fmt.Sprint(p.Replicas), fmt.Sprint(p.Workers), fmt.Sprintf("%.2f", p.SpeedUpOverTrain), wholePercent(p.EfficiencyOverTrain)})
	}
	return rows
}

// stepCosts returns a table of what a step costs in time, on the cores and on the links.
func stepCosts(r lab.ScalingResult) [][]string {
	rows := [][]string{{"COORDINATORS", "WORKERS", "ADDED BY", "OVERHEAD MS", "CPU MS"}}
	if r.Cluster != "" {
		rows[0][4] = "COMPUTED BY"
	}
	if r.Link != "" {
		rows[0] = append(rows[0], "BUSIEST LINK", "GRADIENTS", "CARRIED/NEEDED", "WITHOUT HEADERS")
	}
	for _, p := range r.Points {
		last := "-"
		if r.Cluster != "" {
			last = lists.First(p.ComputedBy, 4)
		} else if p.CPUSeconds > 0 {
			last = text.Significant(1000 * p.CPUSeconds)
		}
		row := []string{fmt.Sprint(p.Replicas), fmt.Sprint(p.Workers), string(p.AddedBy), text.Significant(1000 * p.OverheadSeconds), last}
		if t := p.Traffic; t != nil {
			link := t.BusiestLink
			if strings.HasPrefix(link, t.Leader+" ") {
				link += ", leader"
			}
			row = append(row, link, text.Significant(t.BusiestGradients), text.Significant(t.CarriedNeeded), text.Significant(t.PayloadNeeded))
		}
		rows = append(rows, row)
	}
	return rows
}

func wholePercent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }
