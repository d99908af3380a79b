package main

import (
	"context"
	"fmt"
	"strings"

	"convoy/lab/scaling"
)

// simulationFlags have links on which the exchange is too long to hide behind the backward pass.
var simulationFlags = map[string]struct {
	batch int
	link  string
}{"resnet18": {16, "500mbit"}, "nin": {24, "100mbit"}}

func simulationPart() part {
	return part{
		name: "simulation", page: clustersPage, subjects: []string{"resnet18", "nin"}, measure: simulation,
		columns: append(labels("model", "workers × images", "link"), figure("computation, ms", "compute"),
			figure("real step, ms", "real"), figure("simulated", "simulated"), ratio("simulated ÷ real", "simulated", "real")),
	}
}

// simulation measures a step of two workers that compute, and then of two that sleep for as long.
func simulation(ctx context.Context, m *machine, model string) ([]row, error) {
	f := simulationFlags[model]
	step := func(flags string) (p scaling.Point, err error) {
		var result scaling.Result
		others, err := call(ctx, &result, strings.Fields(fmt.Sprintf(
			"%s bench scaling -o json --mode weak --replicas 1 --workers 2 --micro-batches 2 --seconds 5 --model %s --batch %d --link-rate %s %s",
			coordinator, model, f.batch, f.link, flags))...)
		m.others = append(m.others, others)
		if err != nil {
			return p, err
		}
		return result.Points[0], nil
	}
	r := newRow(model, fmt.Sprint("2 × ", f.batch), f.link)
	return []row{r}, m.inTurn(func() error {
		computed, err := step("")
		if err != nil {
			return err
		}
		computeMS := computed.StepMS - computed.OverheadMS
		slept, err := step(fmt.Sprintf("--simulate-compute %.0fms", computeMS))
		r.add("compute", computeMS)
		r.add("real", computed.StepMS)
		r.add("simulated", slept.StepMS)
		return err
	})
}
