package follow

import (
	"fmt"
	"path/filepath"

	"convoy/client/runs"
	"convoy/inspect"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// PooledRows returns the figures of a cross-validation, which may be nil, for a table of pairs.
func PooledRows(j *runs.CrossValidationJSON) (rows [][]string) {
	if j == nil {
		return nil
	}
	rows = [][]string{{"folds", fmt.Sprintf("%d, with %d held-out predictions", j.Folds, j.Examples)}}
	for _, m := range target.Metrics {
		if value, ok := j.Metrics[m.Name]; ok && j.MultiLabel {
			rows = append(rows, []string{"pooled " + m.Words, text.Percent(value)})
		}
	}
	name := "pooled accuracy"
	if j.MultiLabel {
		name = "pooled exact match"
	}
	return append(rows, []string{name, fmt.Sprintf("%s (%.1f to %.1f %% with 95 %% confidence)", text.Percent(j.Accuracy), 100*j.Interval[0], 100*j.Interval[1])})
}

// FoldFileRows names the files that a cross-validation, which may be nil, has written.
func FoldFileRows(j *runs.CrossValidationJSON) [][]string {
	if j == nil || j.SuspectsFile == "" {
		return nil
	}
	calibrated := layout.Whole(j.CalibratedFile)
	if j.CalibratedFile == "" && j.Temperature != 0 {
		calibrated = "the file is missing: `" + platform.Coordinator("model", "calibrate", platform.Operand(filepath.Dir(j.SuspectsFile))) + "` writes it again"
	} else if j.CalibratedFile == "" {
		calibrated = fmt.Sprintf("no: that needs %d images", inspect.FewestToCalibrate)
	}
	return [][]string{
		{"calibrated", calibrated},
		{"suspect labels", fmt.Sprintf("%d, likeliest first in %s; %s shows them", j.Suspects, printable.Text(j.SuspectsFile), filepath.Base(j.SuspectsPicture))},
	}
}
