package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"convoy/internal/lab"
	"convoy/internal/modelfile/onnx"
	"convoy/internal/target"
)

// inferSeconds is the time of one figure.
const inferSeconds = 0.8

// The runtimes that infer.py measures.
const onnxRuntime, openVINO = "onnxruntime", "openvino"

// exporters has the programs that write a model's usual ONNX file. A rival takes that or Convoy's,
// whichever it runs faster.
var exporters = map[string]string{"dinov2-small": "test/bench/torch/export_dinov2.py"}

// The labels of a model's two rows.
const manyImages, oneImage = "images/s", "ms for one image"

func inferencePart() part {
	return part{
		name: "inference", page: speedPage, measure: inference,
		subjects: []string{"resnet18", "resnet50", "mobilenet-v2", "mobilenet-v3-small", "efficientnet-b0", "dinov2-small"},
		columns: append(labels("model", "figure", "each rival's version, streams × batch"),
			figure("Convoy", "convoy"), figure("ONNX Runtime", onnxRuntime), figure("OpenVINO", openVINO),
			timesAsFast("× ONNX Runtime", onnxRuntime), timesAsFast("× OpenVINO", openVINO)),
	}
}

// timesAsFast says how many times as fast as a rival Convoy is, turn by turn.
func timesAsFast(heading, rival string) column {
	return column{heading, func(r row) string {
		if r.Labels[1] == oneImage {
			return ratios(r.Figures[rival], r.Figures["convoy"])
		}
		return ratios(r.Figures["convoy"], r.Figures[rival])
	}}
}

// inferred is what `bench infer` and infer.py print.
type inferred struct {
	rate
	Latency float64 `json:"latency_seconds"`
	Version string  `json:"version"`
	Setting string  `json:"setting"`
}

// inference measures a model in Convoy, and its export in the other runtimes, in turn.
func inference(ctx context.Context, m *machine, model string) ([]row, error) {
	many, one := newRow(model, manyImages, ""), newRow(model, oneImage, "")
	last := map[string]inferred{}
	measure := func(program string, args ...string) error {
		var r inferred
		err := m.measure(ctx, &r, append(args, "--threads", fmt.Sprint(cores), "--seconds", fmt.Sprint(inferSeconds))...)
		last[program] = r
		if err == nil {
			many.add(program, r.ImagesPerSec)
			one.add(program, 1000*r.Latency)
		}
		return err
	}
	err := inScratch(func(dir string) error {
		files, err := exports(ctx, model, dir)
		if err != nil {
			return err
		}
		rival := func(runtime string) func() error { // the first turn finds its best setting
			return func() error {
				return measure(runtime, append([]string{python, "test/bench/torch/infer.py", "--runtime", runtime, "--setting=" + last[runtime].Setting, "--model"}, files...)...)
			}
		}
		ours := func() error { return measure("convoy", coordinator, "bench", "infer", "--model", model, "-o", "json") }
		return m.inTurn(ours, rival(onnxRuntime), rival(openVINO))
	})
	a, b := last[onnxRuntime], last[openVINO]
	many.Labels[2] = strings.ReplaceAll(fmt.Sprintf("%s, %s; %s, %s", a.Version, a.Setting, b.Version, b.Setting), "x", " × ")
	return []row{many, one}, err
}

// exports writes a model's ONNX files into a folder, and returns their paths.
func exports(ctx context.Context, model, dir string) ([]string, error) {
	ours, theirs := filepath.Join(dir, "convoy.onnx"), filepath.Join(dir, "torch.onnx")
	if err := exportUntrained(model, ours); err != nil || exporters[model] == "" {
		return []string{ours}, err
	}
	if err := pinned(ctx, python, exporters[model], theirs).Run(); err != nil {
		return nil, fmt.Errorf("%s: %w", exporters[model], err)
	}
	return []string{ours, theirs}, nil
}

// exportUntrained writes the network that `bench infer` measures as an ONNX file.
func exportUntrained(model, path string) error {
	layers, net, params, err := lab.Untrained(model, false)
	if err != nil {
		return err
	}
	file, err := onnx.Encode(layers, net, params, target.Decoder{}, nil)
	if err != nil {
		return err
	}
	return os.WriteFile(path, file, 0o644)
}
