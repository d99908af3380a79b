package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"convoy/internal/lab"
	"convoy/internal/runs"
	"convoy/internal/text"
)

// roundsFlags are flags of `coordinator bench scaling`. On the slowest link, eight workers of the
// synchronous job are no faster than one.
const roundsFlags = "--link-rate 50mbit,100mbit,1gbit --seconds 4"

func roundsPart() part {
	return part{
		name: "rounds", subjects: []string{"resnet20"}, measure: timeToAccuracy,
		columns: append(labels("model", "batch × local steps", "target accuracy", "workers", "link", "basis"), figure("estimated minutes", "minutes"), figure("speed-up over 1 worker", "speed_up")),
	}
}

// timeToAccuracy times runs until they reach the last accuracy of the first one.
func timeToAccuracy(ctx context.Context, m *machine, model string) ([]row, error) {
	if m.runs == "" {
		return nil, errors.New("name the runs with --runs")
	}
	folders := strings.Split(m.runs, ",")
	epochs, err := runs.Open(folders[0]).History(ctx)
	if err != nil || len(epochs) == 0 {
		return nil, errors.Join(err, fmt.Errorf("%s has no finished epoch", folders[0]))
	}
	last := epochs[len(epochs)-1]
	goal := cmp.Or(last.Validation(), last.Test())
	flags := fmt.Sprintf("%s bench scaling -o json --workers 8 --to-accuracy %v %s", coordinator, goal.GetAccuracy(), roundsFlags)
	var t lab.Times
	others, err := call(ctx, &t, append(strings.Fields(flags), folders...)...)
	m.others = append(m.others, others)
	return rowsOfTimes(model, t), err
}

// rowsOfTimes returns a row for each estimate, but only one for a run that missed the accuracy.
func rowsOfTimes(model string, t lab.Times) (rows []row) {
	for _, e := range t.Estimates {
		run := t.Of(e)
		batches, link := fmt.Sprintf("%d × %d", run.Batch, run.LocalSteps), e.Link
		if e.Basis == lab.Alone {
			link = "none"
		}
		switch {
		case run.Needed > 0:
			r := newRow(model, batches, fmt.Sprintf("%s after %d epochs", text.Percent(t.Accuracy), run.Needed), e.Workers, link, e.Basis)
			r.add("minutes", e.Seconds/60)
			r.add("speed_up", e.SpeedUp)
			rows = append(rows, r)
		case e.Basis == lab.Alone:
			rows = append(rows, newRow(model, batches, fmt.Sprintf("only %s in %d epochs", text.Percent(run.Best), run.Epochs), "any", "any", "–"))
		}
	}
	return rows
}
