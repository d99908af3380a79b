package job

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"convoy/internal/lists"
)

// YAML writes the resolved file: every key that applies, in a fixed order.
// Equal files give equal bytes, and Parse reads them back as f. A key that older
// releases lack is written only if the job uses it, so that they can read the file.
func (f File) YAML() []byte {
	w := writer{f: &f}
	w.keys(true, "", "name")
	w.model()
	w.data()
	w.images()
	w.keys(true, "", "epochs batch micro_batches")
	w.used("", "drop_last share_last")
	w.keys(true, "", "seed algorithm loss")
	w.used("", "precision label_smoothing class_weights sampling")
	w.keys(f.Evaluation != Evaluation{}, "evaluation.", "flip shift")
	w.used("evaluation.", "views")
	w.keys(f.EarlyStop != EarlyStop{}, "early_stop.", "patience min_delta")
	w.used("early_stop.", "metric")
	w.optimizer()
	w.schedule()
	writeList(&w, "stages", f.Stages)
	w.keys(f.LocalSteps > 1, "", "local_steps")
	w.used("outer.", "lr momentum")
	w.keys(f.Wire != Wire{Format: WireFloat32}, "wire.", "format unit")
	w.used("", "simulate_compute_ms")
	w.keys(true, "", "workers.min workers.max checkpoint.every checkpoint.keep")
	w.used("", "checkpoint.best priority audit")
	w.line(len(f.Labels.Tags) > 0, "tags", quotedList(f.Labels.Tags))
	w.line(f.Labels.Notes != "", "notes", uncounted(quoted(f.Labels.Notes), maxItems/2))
	return w.Bytes()
}

// model writes only the model's name if all else has its default.
func (w *writer) model() {
	f, from, loaded := w.f, w.f.Weights.From, w.f.Weights.Loaded
	if !f.Auxiliary && f.Init == InitAuto && f.Weights.none() && !f.Pretrained && len(f.Layers) == 0 {
		w.line(true, "model", quoted(f.Model))
		return
	}
	w.keys(len(f.Layers) == 0, "model.", "name")
	w.keys(true, "model.", "auxiliary")
	w.keys(f.Init != InitAuto, "model.", "init")
	w.keys(f.Pretrained && from == "", "model.", "pretrained")
	if from != "" {
		w.used("model.", "weights weights_key weights_partial")
	}
	w.line(len(f.Weights.Freeze) > 0, "model.freeze", quotedList(f.Weights.Freeze))
	w.line(loaded != Loaded{}, "model.loaded", fmt.Sprintf("{digest: %q, manifest: %q, for: %q}", loaded.Digest, loaded.Manifest, loaded.For))
	writeList(w, "model.layers", f.Layers)
}

// data writes only the data set's name if all else has its default.
func (w *writer) data() {
	d := w.f.Data
	if d == (Source{Name: d.Name}) {
		w.line(true, "data", quoted(d.Name))
		return
	}
	w.used("data.", "name dir")
	w.keys(true, "data.", "window")
	w.line(d.TestSplit != "", "data.test_split", uncounted(quoted(d.TestSplit), maxItems/8))
	w.keys(d.Validation != 0, "data.", "validation")
	w.used("data.", "background")
	for _, name := range strings.Fields("labels file_column label_column split_column label_separator presence_column blank uncertain " +
		"unlabelled label_spelling label_pattern exclude train_from val_from test_from encoding group_column group_pattern") {
		k := lookup("data." + name)
		w.line(*k.text(w.f) != "", k.path, uncounted(k.written(w.f), 0))
	}
	w.used("data.", "copies")
}

// images writes the groups input and augment if they differ from their defaults.
func (w *writer) images() {
	i := w.f.Input
	w.keys(i != Input{Normalize: NormalizeAuto}, "input.", "resize pad normalize")
	w.keys(i.Normalize == NormalizeRange, "input.", "low high")
	w.line(i.Normalize == NormalizeCustom, "input.mean", triple(i.Mean))
	w.line(i.Normalize == NormalizeCustom, "input.std", triple(i.Std))
	w.used("input.", "order fit filter crop_rounding crop_pct")
	w.keys(w.f.Augment != Augment{}, "augment.", "flip crop shift brightness contrast saturation")
	w.used("augment.", "cutout resized_crop rotate trivial mixup cutmix")
}

func (w *writer) optimizer() {
	o := w.f.Optimizer
	w.keys(true, "optimizer.", "lr")
	w.keys(!o.adam(), "optimizer.", "momentum nesterov")
	w.keys(true, "optimizer.", "weight_decay decay_biases clip_norm")
	w.used("optimizer.", "type beta1 beta2 epsilon bias.lr_factor bias.weight_decay scale.lr_factor scale.weight_decay")
	w.keys(o.Average != Average{}, "average.", "decay ramp lookahead")
	w.used("average.", "every")
}

// schedule leaves out keys that do not belong to the schedule's type.
func (w *writer) schedule() {
	s := w.f.Schedule
	step, continues := s.Type == ScheduleStep, s.Start != Start{}
	w.keys(true, "schedule.", "type")
	w.keys(step && s.Every > 0, "schedule.", "every")
	w.line(step && s.Every <= 0, "schedule.milestones", strings.ReplaceAll(fmt.Sprint(s.Milestones), " ", ", "))
	w.keys(step, "schedule.", "gamma")
	w.keys(s.ends(), "schedule.", "final_lr")
	w.keys(true, "schedule.", "warmup_epochs warmup_steps scale_batch")
	w.used("schedule.", "warmup_from")
	w.keys(continues, "schedule.start.", "epochs")
	w.line(continues, "schedule.start.state", strconv.Quote(s.Start.State))
	w.line(continues, "schedule.start.manifest", strconv.Quote(s.Start.Manifest))
	w.used("schedule.start.", "missed run")
}

// writer writes the keys of a File. It starts a group at its first key.
type writer struct {
	bytes.Buffer
	f    *File
	zero File
	last string // the last path, with a dot behind it
}

// keys writes keys of a group if a condition holds. names has spaces between them.
func (w *writer) keys(when bool, prefix, names string) {
	for name := range strings.FieldsSeq(names) {
		if when {
			w.line(true, prefix+name, lookup(prefix+name).written(w.f))
		}
	}
}

// used writes those of the keys whose fields are not zero.
func (w *writer) used(prefix, names string) {
	for name := range strings.FieldsSeq(names) {
		get := lookup(prefix + name).get
		w.keys(get(w.f) != get(&w.zero), prefix, name)
	}
}

// line writes a key and a value if a condition holds. Without a value, it starts a group or a list.
func (w *writer) line(when bool, path, value string) {
	if !when {
		return
	}
	if group := parent(path); group != "" {
		w.line(!strings.HasPrefix(w.last, group+"."), group, "")
	}
	fmt.Fprintln(&w.Buffer, indent(path)+strings.TrimSpace(leaf(path)+": "+value))
	w.last = path + "."
}

func writeList[T fmt.Stringer](w *writer, path string, items []T) {
	w.line(len(items) > 0, path, "")
	for _, item := range items {
		fmt.Fprintf(&w.Buffer, "%s  - %v\n", indent(path), item)
	}
}

func indent(path string) string { return strings.Repeat("  ", strings.Count(path, ".")) }

// written returns the key's value as YAML. The key is not a list.
func (k *key) written(f *File) string {
	switch {
	case k.kind == pathKind:
		return quotedPath(*k.text(f))
	case k.text != nil:
		return quoted(*k.text(f))
	}
	return textOf(k.get(f))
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
	return "[" + strings.Join(lists.Map(texts, quoted), ", ") + "]"
}
