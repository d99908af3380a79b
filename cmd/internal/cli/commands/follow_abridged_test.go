package commands

import (
	"strings"
	"testing"

	"convoy/cmd/internal/cli/follow"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
)

// historyWithBest returns a history from an epoch on, whose test accuracy and training loss are best in one.
func historyWithBest(first, n, best int, tested bool) (all []runs.EpochJSON) {
	for epoch := first; epoch < first+n; epoch++ {
		e := runs.EpochJSON{Epoch: epoch, TrainLoss: 1, Stage: 1 + epoch/9}
		accuracy := 0.5
		if epoch == best {
			e.TrainLoss, accuracy = 0.5, 0.9
		}
		if tested {
			e.TestLoss, e.TestAccuracy = new(1.0), &accuracy
		}
		all = append(all, e)
	}
	return all
}

func TestPrintAbridged(t *testing.T) {
	for name, c := range map[string]struct {
		history      []runs.EpochJSON
		kept         *runs.BestJSON
		rows, footer string
	}{
		"none":            {nil, nil, "", ""},
		"short":           {historyWithBest(1, 6, 3, true), nil, "1 2 3 4 5 6", ""},
		"long":            {historyWithBest(1, 30, 12, true), nil, "1 … 12 … 30", "test accuracy: epoch 12. All epochs: `" + platform.Coordinator("job", "history", "runs/a")},
		"best is first":   {historyWithBest(1, 10, 1, true), nil, "1 … 10", "test accuracy: epoch 1."},
		"best is second":  {historyWithBest(1, 10, 2, true), nil, "1 2 … 10", "test accuracy: epoch 2."},
		"best is last":    {historyWithBest(1, 10, 10, true), nil, "1 … 10", "test accuracy: epoch 10."},
		"best checkpoint": {historyWithBest(1, 10, 3, true), &runs.BestJSON{Epoch: 7}, "1 … 7 … 10", "test accuracy: epoch 7."},
		"all equal":       {historyWithBest(1, 10, 0, true), nil, "1 … 10", "test accuracy: epoch 10."},
		"not evaluated":   {historyWithBest(1, 10, 4, false), nil, "1 … 4 … 10", "training loss: epoch 4."},
		"continued":       {historyWithBest(11, 10, 15, true), nil, "11 … 15 … 20", "test accuracy: epoch 15."},
	} {
		var out strings.Builder
		if err := follow.PrintAbridged(&out, c.history, c.kept, "runs/a"); err != nil {
			t.Fatal(err)
		}
		table, footer, _ := strings.Cut(out.String(), "Best ")
		var first []string
		for line := range strings.Lines(table) {
			first = append(first, strings.Fields(line)[0])
		}
		if got := strings.Join(first[1:], " "); got != c.rows || !strings.HasPrefix(footer, c.footer) || (footer == "") != (c.footer == "") {
			t.Errorf("%s: want the rows %s and %q:\n%s", name, c.rows, c.footer, &out)
		}
		if c.history != nil && (strings.Contains(table, "-\n") || strings.Contains(table, "TOP-5") || !strings.Contains(table, "STAGE")) {
			t.Errorf("%s: want the stage, and no empty column:\n%s", name, table)
		}
	}
}
