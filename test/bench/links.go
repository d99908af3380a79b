package main

import (
	"context"
	"fmt"
	"strings"

	"convoy/internal/lab/scaling"
)

// A series is a subject with the flags of its calls of `coordinator bench scaling`.
type series struct {
	subject string
	calls   []string
}

const (
	// The forward pass takes about as long as a job's status, so counters are read between two steps' traffic.
	sleeping  = "--batch 32 --simulate-compute 250ms "
	byLeader  = sleeping + "--model lenet-relu --workers 4 "
	byWorkers = sleeping + "--model nin --workers 8 "
)

var (
	overhead = figure("overhead, ms", "overhead_ms")
	busiest  = figure("busiest link ÷ gradient", "busiest_gradients")
	carried  = figure("carried ÷ needed", "carried_needed")
)

func bytesPart() part {
	link := column{"link", func(r row) string { return r.Labels[3] }}
	return linksPart("bytes", []column{link, overhead, carried},
		series{"10mbit", []string{sleeping + "--link-rate 10mbit --model lenet-relu --workers 4,8"}},
		series{"100mbit", []string{byLeader + "--link-rate 100mbit", byWorkers + "--link-rate 100mbit"}},
		series{"10gbit", []string{byLeader + "--link-rate 10gbit", byWorkers + "--link-rate 10gbit"}},
		series{"loss", []string{byLeader + "--link-rate 1gbit --packet-loss 1", byWorkers + "--link-rate 1gbit --packet-loss 1"}})
}

func unevenPart() part {
	return linksPart("uneven", []column{overhead, busiest},
		series{"nin", []string{sleeping + "--link-rate 100mbit --model nin --workers 1,3,5,6,7,8,12"}})
}

func linksPart(name string, columns []column, all ...series) part {
	p := part{name: name, columns: append(labels("model", "workers × images", "added by"), columns...)}
	calls := map[string][]string{}
	for _, s := range all {
		p.subjects, calls[s.subject] = append(p.subjects, s.subject), s.calls
	}
	p.measure = func(ctx context.Context, m *machine, subject string) (rows []row, err error) {
		for _, flags := range calls[subject] {
			var clusters []row
			err := m.inTurn(func() error {
				var result scaling.Result
				// A disturbed call is not repeated: the kernel's work for the links can count as that of others.
				others, err := call(ctx, &result, strings.Fields(coordinator+" bench scaling -o json --mode weak --replicas 3 --seconds 3 "+flags)...)
				clusters, m.others = withTurn(clusters, result), append(m.others, others)
				return err
			})
			if err != nil {
				return nil, err
			}
			rows = append(rows, clusters...)
		}
		return rows, nil
	}
	return p
}

// withTurn adds a result to the rows of its clusters, which the first turn creates.
func withTurn(rows []row, result scaling.Result) []row {
	link := result.Link
	if result.Loss > 0 {
		link += fmt.Sprintf(", %g %% loss", result.Loss)
	}
	for i, p := range result.Points {
		if i == len(rows) {
			rows = append(rows, newRow(result.Model, fmt.Sprintf("%d × %d", p.Workers, p.Batch/p.Workers), p.AddedBy, link))
		}
		r := rows[i]
		r.add("overhead_ms", p.OverheadMS)
		r.add("busiest_gradients", p.Traffic.BusiestGradients)
		r.add("carried_needed", p.Traffic.CarriedNeeded)
	}
	return rows
}
