package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/data"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

func printCalibration(w io.Writer, r *evaluate.Calibration) error {
	kind := text.If(!r.IsWhole, strings.NewReplacer(data.Val, "validation", card.Folds, "held-out").Replace(r.Split)+" ")
	var rows [][]string
	if r.Examples > 0 {
		rows = append(rows, []string{"fitted on", fmt.Sprintf("%d %simages of %s", r.Examples, kind, r.Data)})
	}
	if r.Network.Calibration().Temperature != 0 && (r.Examples > 0 || r.Temperature != 1) {
		rows = append(rows, []string{"temperature", fmt.Sprintf("%.3g", r.Temperature)})
	}
	if r.After != nil {
		rows = append(rows, []string{"calibration error", fmt.Sprintf("%.3f before, %.3f after (ECE on these images)", *r.Before, *r.After)})
	}
	if r.Prototypes > 0 {
		rows = append(rows,
			[]string{"familiar", fmt.Sprintf("at most %.3g from the nearest of %d training images", r.MaxDistance, r.Prototypes)},
			[]string{"accepted", fmt.Sprintf("%.6g %% of images like these", 100*r.Accept)})
	}
	rows = append(rows, decisionRows(r)...)
	out := cli.Printer{To: w}
	if r.Run != "" {
		rows = append(rows, []string{"model", printable.Text(r.Run)})
	}
	out.Pairs(append(rows, []string{"export", fmt.Sprintf("%s, %s", r.File, host.Bytes(int64(r.Bytes)))}))
	out.Printf("%s", cautions.Remarks("", r.Cautions))
	return out.Err
}

// decisionRows describes the thresholds, and how the model finds its positive class among the images of the fit.
func decisionRows(r *evaluate.Calibration) [][]string {
	if r.Thresholds != nil {
		moved := lists.Where(r.Thresholds, func(p float64) bool { return p != 0.5 })
		return [][]string{{"thresholds", fmt.Sprintf("chosen on %d held-out images; %d of %d differ from 50 %%", r.Network.ChosenOn().Count, len(moved), len(r.Thresholds))}}
	}
	if r.Positive == "" {
		return nil
	}
	rows := append([][]string{{"positive class", printable.Text(r.Positive)}}, ruleRow(cmp.Or(r.Network.Rule(), "the more probable class"))...)
	return append(rows, r.Detection.Rows()...)
}

// suggest prints the commands that use the calibrated model. They go to stderr, because programs may
// read the result.
func (f *calibrateFlags) suggest(c *cobra.Command, m evaluate.Model, r *evaluate.Calibration, format string) {
	if r.Run == "" && m.Run != nil && !runs.IsFile(m.Name) {
		note(c, platform.Quote(m.Name)+" keeps its model as it was: name "+platform.Quote(r.File)+" to use this calibration")
	}
	if report := filepath.Join(r.Run, rundir.Report); r.Run != "" && !f.best && m.Network.Threshold() != nil && rundir.Exists(report) {
		again := []string{"job", "report", platform.Operand(r.Run), "-o", platform.Operand(report)}
		note(c, platform.Quote(report)+" does not show this threshold: `"+platform.Coordinator(again...)+"` writes it again")
	}
	if f.out.Output == cli.JSON {
		return
	}
	model, stem := r.File, strings.TrimSuffix(r.File, filepath.Ext(r.File))
	if r.Run != "" {
		stem, _ = filepath.Abs(r.Run) // "." has no name of its own
	}
	byName := r.Run != "" && !f.best
	if byName {
		model = r.Run
	}
	next := cli.WhatNext(&cli.Printer{To: c.ErrOrStderr()}) // like a note, it may get lost
	predict := advice.Predict(m.Network.Kind(), platform.Operand(model))
	next.Add(predict.What, predict.Args...)
	next.Explain(model)
	if byName {
		next.Add("try photos in the web UI", "job", "web", platform.Operand(model))
	}
	next.Serve(model)
	if format != scoring.ONNX {
		next.Export(model, stem, m.Network.Net.Input().C)
	}
}
