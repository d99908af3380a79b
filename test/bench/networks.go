package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"convoy/internal/lab"
)

// This file has the part for networks that are not built in. torch/cliffs.py alternates the
// programs, and prints the rows.

// The search draws drawnCount networks, and measures the slowest drawnRepeated again. Tune kernels
// with other seeds than drawnSeed.
const drawnSeed, drawnCount, drawnRepeated = 1000, 100, 5

func drawnNetworksPart() part {
	return part{
		name: "drawn-networks", page: networksPage, measure: drawnNetworks, subjects: []string{fmt.Sprint(drawnSeed)},
		columns: append(labels("network", "image", "batch", "micro-batches"), ratio("training, Convoy ÷ PyTorch", "convoy", "pytorch"), memoryColumn()),
	}
}

func memoryColumn() column {
	return column{"peak memory, Convoy ÷ PyTorch", func(r row) string {
		return spread(quotients(r.Figures["convoy_mib"], r.Figures["pytorch_mib"]))
	}}
}

// cliffs returns a row for each case of torch/cliffs.py.
func (m *machine) cliffs(ctx context.Context, turns int, args ...string) (rows []row, err error) {
	command := pyTorch("cliffs.py", "--json", "--coordinator", coordinator, "--turns", fmt.Sprint(turns))
	err = m.measure(ctx, &rows, append(command, args...)...)
	return rows, err
}

// drawnNetworks returns a row with one sample of each network, and then the slowest networks' rows.
func drawnNetworks(ctx context.Context, m *machine, seed string) ([]row, error) {
	search := []string{"networks", "--seed", seed, "--count", fmt.Sprint(drawnCount)}
	all, err := m.cliffs(ctx, 1, search...)
	if err != nil {
		return nil, err
	}
	search = append(search, "--only")
	for _, r := range slowestFirst(all)[:drawnRepeated] {
		search = append(search, r.Labels[0])
	}
	repeated, err := m.cliffs(ctx, m.turns, search...)
	return append([]row{pooled(all)}, slowestFirst(repeated)...), err
}

// slowestFirst orders networks by their training speed relative to PyTorch's.
func slowestFirst(rows []row) []row {
	lead := func(r row) float64 { return lab.Median(quotients(r.Figures["convoy"], r.Figures["pytorch"])) }
	return slices.SortedStableFunc(slices.Values(rows), func(a, b row) int { return cmp.Compare(lead(a), lead(b)) })
}

// pooled returns one row with the samples of all networks, in their order.
func pooled(rows []row) row {
	all := newRow(fmt.Sprintf("all %d, one turn each", len(rows)), "", "", "")
	for _, r := range rows {
		for name, samples := range r.Figures {
			all.Figures[name] = append(all.Figures[name], samples...)
		}
	}
	return all
}
