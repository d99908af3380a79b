package follow

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"convoy/api"
	"convoy/internal/target"
	"convoy/job"
)

// The field numbers below are those of TensorBoard's event.proto, summary.proto, tensor.proto and
// plugins/hparams/plugin_data.proto.

func nested(field protowire.Number, parts ...[]byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), slices.Concat(parts...))
}

func stringField(field protowire.Number, s string) []byte { return nested(field, []byte(s)) }

func integer(field protowire.Number, n int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.VarintType), uint64(n))
}

func double(field protowire.Number, x float64) []byte {
	return protowire.AppendFixed64(protowire.AppendTag(nil, field, protowire.Fixed64Type), math.Float64bits(x))
}

// event is an Event with wall_time, step, and the field that says what happened.
func event(unixNanos int64, step int, what []byte) []byte {
	return slices.Concat(double(1, float64(unixNanos)/1e9), integer(2, step), what)
}

// summary is Event.summary.
func summary(values ...[]byte) []byte { return nested(5, values...) }

// scalar is a Summary.value with tag and simple_value.
func scalar(tag string, x float64) []byte {
	return nested(1, stringField(1, tag), protowire.AppendFixed32(protowire.AppendTag(nil, 2, protowire.Fixed32Type), math.Float32bits(float32(x))))
}

// forPlugin is a Summary.value with tag, a tensor of one string, and metadata.plugin_data.
func forPlugin(plugin, tag, value string, content []byte) []byte {
	const dtypeString = 7
	return nested(1, stringField(1, tag), nested(8, integer(1, dtypeString), nested(2), stringField(8, value)), nested(9, nested(1, stringField(1, plugin), nested(2, content))))
}

// heading returns the events before the first step: file_version, and the settings.
func heading(s *api.JobStatus) [headingEvents][]byte {
	code := "    " + strings.NewReplacer("\n", "\n    ", "\r", "").Replace(s.GetJobFile()) // Markdown leaves code as it is
	return [...][]byte{
		event(s.GetSubmittedUnixNanos(), 0, stringField(3, "brain.Event:2")),
		event(s.GetSubmittedUnixNanos(), 0, summary(
			forPlugin("text", "settings", code, nil),
			forPlugin("hparams", "_hparams_/session_start_info", "", hyperparameters(s.GetJobFile())))),
	}
}

// hyperparameters is HParamsPluginData.session_start_info, which maps keys to google.protobuf.Value.
// The key's type decides between number and text, because TensorBoard cannot filter or sort a
// column that has both.
func hyperparameters(file string) []byte {
	var entries [][]byte
	for i, given := range job.SettingsIn([]byte(file)) {
		setting, value := job.Settings()[i], stringField(3, given)
		switch setting.Zero.(type) {
		case int, uint64, float32:
			x, err := strconv.ParseFloat(given, 64)
			if err != nil {
				continue
			}
			value = double(2, x)
		}
		if given != "" {
			entries = append(entries, nested(1, stringField(1, setting.Name()), nested(2, value)))
		}
	}
	return nested(3, entries...)
}

// speedSteps is how many steps a speed spans. The ledger's times are too coarse for one short step.
const speedSteps = 16

// speed returns the images a second from the end of the first row to that of the last, 0 if unknown.
func speed(rows []*api.LedgerRow) float64 {
	took, examples := rows[len(rows)-1].DoneUnixNanos()-rows[0].DoneUnixNanos(), 0.0
	if took <= 0 || rows[0].PublishedUs == 0 {
		return 0
	}
	for _, row := range rows[1:] {
		examples += float64(row.Examples)
	}
	return examples * 1e9 / float64(took)
}

// stepEvent describes the last of some consecutive rows, whose learning rate is lr.
func stepEvent(r *job.Recipe, recent []*api.LedgerRow, lr float32) []byte {
	row := recent[len(recent)-1]
	if row.Blank {
		return event(row.DoneUnixNanos(), r.Sequence().BatchesBefore(int(row.Step)), summary(scalar("epoch", float64(row.Epoch))))
	}
	examples, split, done := float64(max(1, row.Examples)), "train/", int(row.Step)+1
	if row.Evaluation {
		split, done = row.Split()+"/", int(row.Step) // after an early stop, the recipe has a training step here
	}
	values := [][]byte{scalar(split+"loss", row.LossSum/examples)}
	ranked := r.Data.Kind().Has(target.Ranking)
	if ranked {
		values = append(values, scalar(split+"accuracy", float64(row.Correct)/examples))
	}
	for _, m := range row.Measured.GetMetrics() {
		values = append(values, scalar(split+m.Name, m.Value))
	}
	if row.Evaluation {
		values = append(values, scalar("epoch", float64(row.Epoch)))
		if r.Data.Classes > 5 && ranked {
			values = append(values, scalar(split+"top5", float64(row.Top5)/examples))
		}
	} else {
		values = append(values, scalar("train/lr", float64(lr)))
		if rate := speed(recent); rate > 0 {
			values = append(values, scalar("train/images_per_second", rate))
		}
	}
	return event(row.DoneUnixNanos(), r.Sequence().BatchesBefore(done), summary(values...))
}
