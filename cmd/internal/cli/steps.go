package cli

import (
	"path/filepath"
	"runtime"
	"strings"

	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
)

// NextSteps prints the list "What next?". Each command has its own line, so that users can copy it:
// zsh and cmd would read a comment after it as arguments.
type NextSteps struct {
	out   *Printer
	width int // layout.Room
}

// WhatNext begins the list.
func WhatNext(out *Printer) NextSteps {
	width := layout.Room(out.To)
	out.To = layout.Raw(out.To)
	out.Printf("\nWhat next?\n")
	return NextSteps{out, width}
}

// Add suggests a command of the coordinator.
func (n NextSteps) Add(what string, args ...string) {
	n.out.Printf("  %s\n%s\n", strings.Join(layout.Wrap(what+":", n.width-2), "\n  "), n.lines(args))
}

// lines writes a command. If it is wider than the terminal, backslashes continue it between its words,
// so that it can still be pasted. The shells of Windows have no such mark in common.
func (n NextSteps) lines(args []string) string {
	const indent, more = "    ", ` \`
	if whole := indent + platform.Coordinator(args...); layout.Width(whole) <= n.width || runtime.GOOS == "windows" {
		return whole
	}
	done, line := "", indent+platform.Coordinator(args[0])
	for rest := args[1:]; len(rest) > 0; {
		words := 1
		isPair := len(rest) > 1 && strings.HasPrefix(rest[0], "--") && !strings.HasPrefix(rest[1], "--") // a flag and its value
		if isPair && layout.Width(indent+"  "+platform.Command(rest[:2]...)+more) <= n.width {
			words = 2
		}
		part := platform.Command(rest[:words]...)
		rest = rest[words:]
		if layout.Width(line+" "+part+more) > n.width {
			done, line = done+line+more+"\n", indent+" "
		}
		line += " " + part
	}
	return done + line
}

// Explain suggests the command that shows why a model gives its answer.
func (n NextSteps) Explain(model string) {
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
