package cli

import (
	"path/filepath"

	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
)

// NextSteps prints the list "What next?". Each command has its own line, so that users can copy it:
// zsh and cmd would read a comment after it as arguments.
type NextSteps struct{ out *Printer }

// WhatNext begins the list.
func WhatNext(out *Printer) NextSteps {
	out.To = layout.Raw(out.To)
	out.Printf("\nWhat next?\n")
	return NextSteps{out}
}

// Add suggests a command of the coordinator.
func (n NextSteps) Add(what string, args ...string) {
	n.out.Printf("  %s:\n    %s\n", what, platform.Coordinator(args...))
}

// Try suggests the commands that give a model the user's image.
func (n NextSteps) Try(model string) {
	n.Add("classify your own image", "model", "predict", platform.Operand(model), "IMAGE")
	n.Add("see which parts of it decide", "model", "explain", platform.Operand(model), "IMAGE", "--out", "map.png")
}

// Serve suggests the inference server.
func (n NextSteps) Serve(model string) {
	n.Add("serve predictions over HTTP", "model", "serve", platform.Operand(model))
}

// Export suggests an ONNX file in the working directory, with the last element of name. If the
// model's channels are a photo's, the graph takes the photo: only such a graph marks unfamiliar images.
func (n NextSteps) Export(model, name string, channels int) {
	args := []string{"model", "export", platform.Operand(model)}
	if channels == 1 || channels == 3 {
		args = append(args, "--with-preprocessing")
	}
	n.Add("export for other programs", append(args, "--out", filepath.Base(name)+".onnx")...)
}
