package zoo

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/nn"
)

// TestDigitCodes prints the glyphs, and holds their size and how far apart they
// are.
func TestDigitCodes(t *testing.T) {
	codes := rbfDigitCentres(10)
	if len(codes) != 10 || len(rbfDigitCentres(3)) != 3 || len(rbfDigitCentres(11)) != 10 {
		t.Fatalf("%d codes, want 10", len(codes))
	}
	for digit, code := range codes {
		if len(code) != 7*12 {
			t.Fatalf("code %d has %d values, want 84", digit, len(code))
		}
		var glyph strings.Builder
		for i, v := range code {
			switch v {
			case 1:
				glyph.WriteByte('#')
			case -1:
				glyph.WriteByte('.')
			default:
				t.Fatalf("code %d has a %v", digit, v)
			}
			if i%7 == 6 {
				glyph.WriteByte('\n')
			}
		}
		t.Logf("%d\n%s", digit, glyph.String())
		want := ""
		for row := range strings.Lines(rbfDigitBitmaps[1:]) {
			want += row[8*digit:][:7] + "\n"
		}
		if glyph.String() != want {
			t.Errorf("code %d shows\n%s\nwant\n%s", digit, glyph.String(), want)
		}
	}
	least, most := float32(1e9), float32(0)
	for i := range codes {
		for j := range i {
			var d float32
			for k := range codes[i] {
				d += (codes[i][k] - codes[j][k]) * (codes[i][k] - codes[j][k])
			}
			least, most = min(least, d), max(most, d)
		}
	}
	if least != 40 || most != 200 {
		t.Errorf("codes are %v to %v apart, want 40 to 200", least, most)
	}
}

// TestLeNet5 pins what the paper says beside the table of layers: 840 fixed
// numbers, 60 connections of C3, fields of the units, the loss, and classes that
// there are codes for.
func TestLeNet5(t *testing.T) {
	net, err := nn.Build(leNet5.Layers(10), leNet5.Input, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	fixed, fields := 0, []string{}
	for _, l := range net.Layers() {
		fixed += l.Fixed
		fields = append(fields, fmt.Sprintf("%s %d/%d", l.Name, l.ReceptiveField, l.Stride))
	}
	if got, want := strings.Join(fields, ", "), "C1 5/1, S2 6/2, C3 14/2, S4 16/4, C5 32/4, F6 32/4, OUTPUT 32/4"; got != want {
		t.Errorf("fields %s, want %s", got, want)
	}
	connections := strings.Count(strings.Join(leNet5C3Connections, ""), "X")
	if fixed != 840 || connections != 60 || net.Loss() != (nn.Discriminative{}) {
		t.Errorf("%d fixed numbers, %d connections, loss %v; want 840, 60, rbf", fixed, connections, net.Loss())
	}
	trained, err := nn.Build(leNet5TrainableRBFCentres.Layers(10), leNet5.Input, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	params, codes := make([]float32, trained.NumParams()), rbfDigitCentres(10)
	trained.Init(3, params)
	if got := params[60000:]; trained.NumParams() != 60840 || !slices.Equal(got, slices.Concat(codes...)) {
		t.Errorf("%d parameters, the last of them %v, want 60,840 that end in the codes", trained.NumParams(), got)
	}
	_, err = nn.Build(leNet5.Layers(11), leNet5.Input, nn.Options{})
	if want := "layer OUTPUT (RBF 11), input 84×1×1: there are codes for 10 classes, not for 11"; err == nil || err.Error() != want {
		t.Errorf("11 classes: error %v, want %s", err, want)
	}
}
