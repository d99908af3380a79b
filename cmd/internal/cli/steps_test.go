package cli

import (
	"runtime"
	"strings"
	"testing"

	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
)

func TestNextStepsFitTheWidth(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("its shells cannot continue a command")
	}
	const what = "more images help most: see which classes need them, and whether labels are wrong"
	args := []string{"model", "eval", "runs/mobilenetv3-small-1", "--mistakes-picture", "pictures/of/the/mistakes.png"}
	for width := 40; width <= 100; width++ {
		var printed strings.Builder
		WhatNext(&Printer{To: layout.Screen{Stream: &printed, Width: width}}).Add(what, args...)
		for line := range strings.Lines(printed.String()) {
			if layout.Width(strings.TrimSuffix(line, "\n")) > width {
				t.Errorf("with %d columns a line is too long: %s", width, line)
			}
		}
		if pasted := strings.ReplaceAll(printed.String(), "\\\n", ""); strings.Join(strings.Fields(pasted), " ") != "What next? "+what+": "+platform.Coordinator(args...) {
			t.Fatalf("with %d columns the words have changed:\n%s", width, &printed)
		}
	}
}
