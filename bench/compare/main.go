// Command compare measures Convoy and PyTorch in turn on the same cores, and writes
// bench/results/MACHINE.md; `make bench-torch` runs it. bench/README.md has the method.
//
// Each model's figures are a raw file in bench/results/MACHINE. The page has the tables
// of all raw files, so models can be measured one at a time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/bench/report"
)

// A subject is a model that is compared, with the ratio that is to be reached.
type subject struct {
	model, torch string // its name here and in bench/torch/models.py
	batch        int
	title        string
	want         float64
}

var subjects = []subject{
	{"lenet", "lenet", 256, "LeNet, sigmoid and average pooling", 4.0},
	{"lenet-relu", "lenet_relu", 256, "LeNet, ReLU and max pooling", 3.0},
	{"alexnet", "alexnet", 32, "AlexNet", 2.5},
	{"vgg11/4", "vgg11_small", 32, "VGG-11, a quarter of the channels", 3.0},
	{"vgg11", "vgg11", 8, "VGG-11", 2.0},
	{"nin", "nin", 32, "NiN", 2.3},
	{"googlenet", "googlenet", 32, "GoogLeNet", 2.5},
	{"resnet20", "resnet20", 128, "ResNet-20", 2.5},
	{"resnet18", "resnet18", 32, "ResNet-18", 2.5},
	{"resnet50", "resnet50", 16, "ResNet-50", 2.0},
	{"mobilenet-v2", "mobilenet_v2", 32, "MobileNetV2", 2.0},
	{"densenet121", "densenet121", 16, "DenseNet-121", 1.7},
}

// parts are what can be measured.
var parts = []string{"steps", "train", "layers", "errors"}

type settings struct {
	models, parts      []string
	threads            int
	alternations       int
	coordinator, torch string
	python             string
	name, page, raw    string // of the machine, and where its figures go
	disturbed          bool   // what others disturb counts
}

func (s settings) machine() report.Machine {
	return report.Machine{Threads: s.threads, Disturbed: s.disturbed}
}

func main() { report.Main("compare", run) }

func run(ctx context.Context) error {
	var s settings
	names := flag.String("models", "", "models to measure, with commas between (default all of the table)")
	only := flag.String("only", "", "what to measure: "+strings.Join(parts, ", ")+", with commas between, or none (default all)")
	cases := flag.String("write-cases", "", "write the cases of kernel_error.py to this folder, and measure nothing")
	flag.IntVar(&s.threads, "threads", 2, "threads of both")
	flag.IntVar(&s.alternations, "alternations", 5, "how often each is measured")
	flag.StringVar(&s.coordinator, "coordinator", "bin/coordinator", "the program coordinator")
	flag.StringVar(&s.python, "python", report.Python, "the Python that has torch")
	flag.StringVar(&s.torch, "torch", "bench/torch", "folder of the PyTorch programs")
	flag.StringVar(&s.name, "machine", "here", "name of this machine: the tables go to bench/results/NAME.md")
	flag.BoolVar(&s.disturbed, "disturbed", false, "take what is measured while other processes use the cores")
	flag.Parse()
	if flag.NArg() > 0 || s.threads < 1 || s.alternations < 1 {
		return errors.New("want flags alone, and at least one thread and alternation; see --help")
	}
	if *cases != "" {
		return writeCases(*cases, s.threads)
	}
	var err error
	if s.models, err = choose("model", *names, modelNames()); err != nil {
		return err
	}
	if s.parts, err = choose("part", *only, append(slices.Clone(parts), "none")); err != nil {
		return err
	}
	s.raw = filepath.Join("bench", "results", s.name)
	s.page = s.raw + ".md"
	if err := os.MkdirAll(s.raw, 0o755); err != nil {
		return err
	}
	return errors.Join(s.measure(ctx), s.writePage())
}

// choose reads a list of names; an empty one stands for all.
func choose(what, list string, known []string) ([]string, error) {
	if list == "" {
		return known, nil
	}
	names := strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
	for _, n := range names {
		if !slices.Contains(known, n) {
			return nil, fmt.Errorf("there is no %s %q; there are %s", what, n, strings.Join(known, ", "))
		}
	}
	return names, nil
}

func modelNames() []string {
	var names []string
	for _, s := range subjects {
		names = append(names, s.model)
	}
	return names
}

// measure measures what was asked for. What cannot be measured leaves the figures
// of an earlier run, and the rest goes on.
func (s settings) measure(ctx context.Context) error {
	var all error
	do := func(part string, m subject, f func(context.Context, subject) error) {
		if ctx.Err() != nil || !slices.Contains(s.parts, part) {
			return
		}
		if err := f(ctx, m); err != nil {
			report.Progress("%s of %s: %v", part, m.model, err)
			all = errors.Join(all, fmt.Errorf("%s of %s: %w", part, m.model, err))
		}
	}
	for _, m := range subjects {
		if slices.Contains(s.models, m.model) {
			do("steps", m, s.steps)
			if slices.Contains(trained, m.model) {
				do("train", m, s.train)
			}
			do("layers", m, s.layers)
		}
	}
	do("errors", subject{model: "all layers"}, s.errors)
	return errors.Join(all, ctx.Err())
}
