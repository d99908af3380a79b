package modelcmd

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"convoy/client/runs"
	"convoy/cmd/internal/cli"
	"convoy/data"
	"convoy/internal/lists"
	"convoy/internal/system/host"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job/card"
	"convoy/scoring"
)

// CalibrationJSON is the result of `model calibrate`.
type CalibrationJSON struct {
	File        string         `json:"file"`
	Bytes       int            `json:"bytes"`
	Data        string         `json:"data"`
	Split       string         `json:"split"`
	Examples    int            `json:"examples"`
	Temperature float32        `json:"temperature"`
	Before      *float64       `json:"calibration_error_before,omitempty"`
	After       *float64       `json:"calibration_error,omitempty"`
	Accept      float64        `json:"accept"`
	MaxDistance float32        `json:"max_distance,omitempty"`
	Prototypes  int            `json:"prototypes,omitempty"`
	Cautions    []runs.Caution `json:"cautions,omitempty"`

	Positive   string    `json:"positive_class,omitempty"`
	Threshold  *float64  `json:"threshold,omitempty"`
	Thresholds []float64 `json:"thresholds,omitempty"`
	RatesJSON

	whole    bool           // the set has no other splits
	scored   scoring.Scored // empty without a fit
	decision [][]string     // rows of text
}

func (r CalibrationJSON) print(w io.Writer) error {
	kind := text.If(!r.whole, strings.NewReplacer(data.Val, "validation", card.Folds, "held-out").Replace(r.Split)+" ")
	var rows [][]string
	if r.Examples > 0 {
		rows = append(rows, []string{"fitted on", fmt.Sprintf("%d %simages of %s", r.Examples, kind, r.Data)})
	}
	if r.Examples > 0 || r.Temperature != 1 {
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
	rows = append(rows, r.decision...)
	out := cli.Printer{To: w}
	out.Pairs(append(rows, []string{"model", fmt.Sprintf("%s, %s", r.File, host.Bytes(int64(r.Bytes)))}))
	out.Printf("%s", runs.Remarks("", r.Cautions))
	return out.Err
}

// describe adds what the network has got.
func (r *CalibrationJSON) describe(t *scoring.Network) {
	fit := t.Calibration()
	r.Temperature, r.Accept = float32(cmp.Or(fit.Temperature, 1)), cmp.Or(fit.Accept, 1)
	if fit.Summary != nil {
		r.MaxDistance, r.Prototypes = fit.MaxDistance, fit.Summary.Len()
	}
	switch class, on := t.Positive(), t.ChosenOn(); {
	case class != nil:
		r.Positive, r.Threshold = t.ClassNames()[*class], t.Threshold()
		r.decision = append([][]string{{"positive class", printable.Text(r.Positive)}}, ruleRow(cmp.Or(t.Rule(), "the more probable class"))...)
	case on.Count > 0:
		r.Thresholds = card.Cutoffs(t.Decoder(), t.Net.Classes())
		moved := lists.Where(r.Thresholds, func(p float64) bool { return p != 0.5 })
		r.decision = [][]string{{"thresholds", fmt.Sprintf("chosen on %d held-out images; %d of %d differ from 50 %%", on.Count, len(moved), len(r.Thresholds))}}
	}
}

// addRates adds the rates of the positive class on the images of the fit. dependent is as in a diagnosis.
func (r *CalibrationJSON) addRates(rates scoring.Rates, positives int, dependent string) {
	r.RatesJSON = ratesJSON(rates, false)
	add := func(name string, e *scoring.Estimate, images string) {
		if e != nil {
			r.decision = append(r.decision, []string{name, fmt.Sprintf("%.1f %%%s of %s", 100*e.Value, e.Ends(100, 1), images)})
		}
	}
	add("sensitivity", rates.Sensitivity, text.NumberOf(positives, "positive image"))
	add("specificity", rates.Specificity, text.NumberOf(len(r.scored.Examples)-positives, "negative image"))
	r.decision = append(r.decision, []string{"intervals", cmp.Or(text.If(dependent == "", "95 % confidence"), "none, because "+printable.Text(dependent))})
}
