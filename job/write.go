package job

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// YAML writes the resolved file: every key that applies, in a fixed order.
// Equal files give equal bytes, and Parse reads them back as f.
func (f File) YAML() []byte {
	var b bytes.Buffer
	line := func(format string, args ...any) {
		fmt.Fprintf(&b, format+"\n", args...)
	}
	line("name: %s", quoted(f.Name))
	f.writeModel(line)
	f.writeData(line)
	f.writeInput(line)
	line("epochs: %d", f.Epochs)
	line("batch: %d", f.Batch)
	line("micro_batches: %d", f.MicroBatches)
	f.LastBatch.write(line)
	line("seed: %d", f.Seed)
	line("algorithm: %s", quoted(f.Algorithm))
	line("loss: %s", quoted(f.Loss))
	if f.LabelSmoothing != 0 {
		line("label_smoothing: %s", short(f.LabelSmoothing))
	}
	f.writeBalance(line)
	f.Evaluation.write(line)
	f.EarlyStop.write(line)
	f.Optimizer.write(line)
	f.Schedule.write(line)
	f.writeStages(line)
	f.writeLocalSteps(line)
	if f.Wire != (Wire{Format: WireFloat32}) {
		line("wire:\n  format: %s\n  unit: %d", f.Wire.Format, f.Wire.Unit)
	}
	if f.SimulateComputeMS != 0 {
		line("simulate_compute_ms: %d", f.SimulateComputeMS)
	}
	line("workers:\n  min: %d\n  max: %d", f.Workers.Min, f.Workers.Max)
	line("checkpoint:\n  every: %d\n  keep: %d", f.Checkpoint.Every, f.Checkpoint.Keep)
	if f.Checkpoint.Best != "" {
		line("  best: %s", f.Checkpoint.Best)
	}
	if f.Priority != 0 {
		line("priority: %d", f.Priority)
	}
	if f.Audit != 0 { // rarely used
		line("audit: %s", short(f.Audit))
	}
	f.Labels.write(line)
	return b.Bytes()
}

// writeData writes only the data set's name if all else has its default.
func (f File) writeData(line func(format string, args ...any)) {
	d := f.Data
	if d == (Source{Name: d.Name}) {
		line("data: %s", quoted(d.Name))
		return
	}
	line("data:")
	if d.Name != "" {
		line("  name: %s", quoted(d.Name))
	}
	if d.Dir != "" {
		line("  dir: %s", quotedPath(d.Dir))
	}
	line("  window: %d", d.Window)
	if d.TestSplit != "" {
		line("  test_split: %s", uncounted(quoted(d.TestSplit), maxItems/8))
	}
	d.writeChoices(line)
}

// writeModel writes only the model's name if all else has its default.
func (f File) writeModel(line func(format string, args ...any)) {
	if !f.Auxiliary && f.Init == InitAuto && f.Weights.none() && !f.Pretrained && len(f.Layers) == 0 {
		line("model: %s", quoted(f.Model))
		return
	}
	line("model:")
	if len(f.Layers) == 0 {
		line("  name: %s", quoted(f.Model))
	}
	line("  auxiliary: %t", f.Auxiliary)
	if f.Init != InitAuto {
		line("  init: %s", f.Init)
	}
	if f.Pretrained && f.Weights.From == "" {
		line("  pretrained: true")
	}
	f.Weights.write(line)
	if len(f.Layers) > 0 {
		line("  layers:")
	}
	for _, l := range f.Layers {
		line("    - %v", l)
	}
}

// writeInput writes the groups input and augment if they differ from their
// defaults. Few jobs have them.
func (f File) writeInput(line func(string, ...any)) {
	if i := f.Input; i != (Input{Normalize: NormalizeAuto}) {
		line("input:\n  resize: %s\n  pad: %d\n  normalize: %s", i.resize(), i.Pad, i.Normalize)
		if i.Normalize == NormalizeRange {
			line("  low: %s\n  high: %s", short(i.Low), short(i.High))
		}
		i.writeFit(line)
	}
	f.Augment.write(line)
}

// short returns the shortest decimal number that reads back as the same
// float32.
func short(v float32) string { return strconv.FormatFloat(float64(v), 'g', -1, 32) }

var (
	unquoted = regexp.MustCompile(`^[a-zA-Z/][a-zA-Z0-9._/-]*$`)
	reserved = map[string]bool{"true": true, "false": true, "null": true, "yes": true, "no": true, "on": true, "off": true, "y": true, "n": true}
)

// quoted writes a text as YAML: without quotes if no parser could misread it,
// otherwise between double quotes, where it has all of Go's escapes for characters.
func quoted(s string) string {
	if unquoted.MatchString(s) && !reserved[strings.ToLower(s)] {
		return s
	}
	return strconv.QuoteToGraphic(strings.ToValidUTF8(s, "\ufffd"))
}

// counted matches the signs that checkForm counts even between quotes.
var counted = regexp.MustCompile(`[!&\[{]|[?-] `)

// uncounted escapes those signs in a quoted text, if it has more than most.
func uncounted(text string, most int) string {
	if len(counted.FindAllString(text, -1)) <= most {
		return text
	}
	return counted.ReplaceAllStringFunc(text, func(sign string) string { return fmt.Sprintf(`\u%04x`, sign[0]) + sign[1:] })
}

// quotedList writes texts as a list in one line.
func quotedList(texts []string) string {
	list := make([]string, len(texts))
	for i, text := range texts {
		list[i] = quoted(text)
	}
	return "[" + strings.Join(list, ", ") + "]"
}
