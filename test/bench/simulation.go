package main

import (
	"context"
	"fmt"
	"strings"

	"convoy/internal/lab"
)

// simulationFlags have links on which the exchange is too long to hide behind the backward pass.
var simulationFlags = map[string]struct {
	// model is the value of --model, and may be followed by further flags.
	model string
	batch int
	link  string
}{
	"resnet18":          {"resnet18", 16, "500mbit"},
	"resnet18-low-rank": {fmt.Sprint("resnet18 --resize 224 --low-rank ", wholeJobRank), 16, "100mbit"},
	"nin":               {"nin", 24, "100mbit"},
}

func simulationPart() part {
	return part{
		name: "simulation", page: clustersPage, subjects: []string{"resnet18", "resnet18-low-rank", "nin"}, measure: simulation,
		columns: append(labels("model", "workers × images", "link"), figure("computation, ms", "compute"),
			figure("real step, ms", "real"), figure("simulated", "simulated"), ratio("simulated ÷ real", "simulated", "real")),
	}
}

// simulation measures a step of two workers that compute, and then of two that sleep for as long.
func simulation(ctx context.Context, m *machine, subject string) ([]row, error) {
	f := simulationFlags[subject]
	step := func(flags string) (p lab.ScalingPoint, err error) {
		var result lab.ScalingResult
		others, err := call(ctx, &result, strings.Fields(fmt.Sprintf(
			"%s bench scaling -o json --mode weak --replicas 1 --workers 2 --micro-batches 2 --seconds 5 --model %s --batch %d --link-rate %s %s",
			coordinator, f.model, f.batch, f.link, flags))...)
		m.others = append(m.others, others)
		if err != nil {
			return p, err
		}
		return result.Points[0], nil
	}
	r := newRow(f.model, fmt.Sprint("2 × ", f.batch), f.link)
	return []row{r}, m.inTurn(func() error {
		computed, err := step("")
		if err != nil {
			return err
		}
		computeMS := 1000 * (computed.StepSeconds - computed.OverheadSeconds)
		slept, err := step(fmt.Sprintf("--simulate-compute %.0fms", computeMS))
		r.add("compute", computeMS)
		r.add("real", 1000*computed.StepSeconds)
		r.add("simulated", 1000*slept.StepSeconds)
		return err
	})
}
