package gpu

import (
	"embed"
	"fmt"
	"maps"
	"slices"
	"strings"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/winograd"
)

//go:embed *.cl
var sourceFiles embed.FS

// programSource returns common.cl and the named file as one text. It replaces each line `#include "name"`
// with that file, or with the constants of that name, unless they have been included before.
func programSource(file string) string {
	var b strings.Builder
	included := map[string]bool{}
	var include func(name string)
	include = func(name string) {
		if included[name] {
			return
		}
		included[name] = true
		for line := range strings.Lines(sourceText(name)) {
			if quoted, ok := strings.CutPrefix(line, "#include "); ok {
				include(strings.Trim(quoted, "\"\r\n"))
			} else {
				b.WriteString(line)
			}
		}
	}
	include("common.cl")
	include(file)
	return b.String()
}

// sourceText returns the text of a file *.cl, or the macros for a set of constants. Those come from the
// CPU's kernels, so that no coefficient is written twice.
func sourceText(name string) string {
	switch name {
	case "attention constants":
		return macros(attentionConstants())
	case "layernorm constants":
		return macros(layerNormConstants())
	case "pooling constants":
		return macros(poolingConstants())
	case "activation constants":
		return macros(elementwise.ActivationConstants()) + macros(norm.ActivationConstants())
	case "column constants":
		return macros(columnConstants())
	case "winograd constants":
		return macros(winograd.Coefficients())
	case "quantisation constants":
		return macros(integer.Constants())
	}
	text, err := sourceFiles.ReadFile(name)
	if err != nil {
		panic("gpu: " + err.Error())
	}
	return string(text)
}

// macros returns a #define for each constant, which is an integer, a float32 or a float64. Floats are
// hexadecimal, and therefore exact.
func macros(constants map[string]any) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(constants)) {
		format := "%d"
		switch constants[name].(type) {
		case float32:
			format = "%xf"
		case float64:
			format = "%x"
		}
		fmt.Fprintf(&b, "#define %s ("+format+")\n", name, constants[name])
	}
	return b.String()
}
