package scoring

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"testing"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/novelty"
)

// The file is the same on every machine, and its evaluation repeats the fit's figures.
func TestCalibratedFile(t *testing.T) {
	set := colourful(t)
	for _, threads := range []int{1, 3} {
		tr := mustOpen(t, write(t, "lenet-relu", set.Manifest))
		if err := tr.SetData(set); err != nil {
			t.Fatal(err)
		}
		fit, err := tr.Calibrate(t.Context(), pool(t, threads), set, CalibrateOptions{Split: core.Test, Accept: 0.9})
		if err != nil {
			t.Fatal(err)
		}
		meta := map[string]string{}
		if c, err := tr.Card(); err != nil || c.Write(meta) != nil || digest.Of([]byte(meta["calibration"])).String() != "fa69d218caa0e6f92873eddc60a469f9611d08c18671e53b2bd23aad257bd36b" {
			t.Errorf("the calibration's digest is %s: %v", digest.Of([]byte(meta["calibration"])), err)
		}
		file, _, err := tr.Export(ONNX)
		path := filepath.Join(t.TempDir(), "calibrated.onnx")
		if err != nil || os.WriteFile(path, file, 0o600) != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(file, []byte("Div")) || !bytes.Contains(file, floats.Bytes([]float32{float32(fit.Temperature)})) {
			t.Error("the graph does not divide by the temperature")
		}
		e, err := mustOpen(t, path).Evaluate(t.Context(), pool(t, threads), set, EvalOptions{})
		if err != nil || e.Reliability != fit.After || fit.After == fit.Before || e.Correct != fit.Before.Right {
			t.Errorf("evaluated %+v, fitted %+v: %v", e.Reliability, fit, err)
		}
	}
}

// lopsided has ten examples of class 1, and all others of class 0.
type lopsided int

func (n lopsided) Len() int { return int(n) }

func (n lopsided) Example(i int, pixels []byte) int {
	if pixels[0] = byte(i); i < 10 {
		return 1
	}
	return 0
}

func TestPrototypesAreBoundedAndKeepRareClasses(t *testing.T) {
	set, err := core.Import(core.Manifest{Name: "lopsided", Classes: 2, Channels: 1, Height: 1, Width: 1}, lopsided(mostCandidates), lopsided(20))
	if err != nil {
		t.Fatal(err)
	}
	chosen, err := prototypes(t.Context(), set)
	if err != nil || chosen.n != novelty.MaxPrototypes {
		t.Fatalf("%d prototypes: %v", chosen.n, err)
	}
	rare, middle := chosen.position(9).Index, chosen.position(chosen.n/2).Index
	if rare != 9 || math.Abs(float64(middle-mostCandidates/2)) > 100 {
		t.Errorf("the tenth prototype is example %d, and the middle one %d", rare, middle)
	}
}
