package follow

import (
	"fmt"
	"io"

	"convoy/internal/cli"
	"convoy/internal/runs"
	"convoy/internal/text"
)

// PrintHistory prints a table of epochs.
func PrintHistory(w io.Writer, history []runs.EpochJSON) error {
	heading := []string{"EPOCH", "LR", "TRAIN LOSS", "TRAIN ACCURACY", "TEST LOSS", "TOP-1", "TOP-5", "SECONDS"}
	rows := [][]string{heading}
	for _, e := range history {
		five := ""
		if e.TestTop5 != nil {
			five = text.Percent(*e.TestTop5)
		}
		rows = append(rows, []string{
			fmt.Sprint(e.Epoch), fmt.Sprintf("%.4g", e.LearningRate),
			text.Loss(e.TrainLoss), text.Percent(e.TrainAccuracy),
			text.Loss(e.TestLoss), text.Percent(e.TestAccuracy), five, fmt.Sprintf("%.1f", e.Seconds),
		})
	}
	return cli.Table(w, rows)
}
