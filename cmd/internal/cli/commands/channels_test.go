package commands

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
)

// stains returns two classes of ImageJ files, which differ only in their second channel.
func stains() map[string][]byte {
	files, random := map[string][]byte{}, rand.New(rand.NewPCG(1, 2))
	for i := range 160 {
		pages := make([]datafiles.TIFFPage, 2)
		for c := range pages {
			pages[c] = datafiles.TIFFPage{Width: 28, Pixels: make([]byte, 28*28), Tags: map[uint16]any{270: "ImageJ=1.54\nimages=2\nchannels=2\n"}}
			for at := range pages[c].Pixels {
				pages[c].Pixels[at] = byte(random.IntN(90) + 160*c*(i%2))
			}
		}
		files[fmt.Sprintf("cells/%c/%d.tif", 'a'+i%2, i)] = datafiles.TIFF(pages...)
	}
	return files
}

// TestLeftOutChannels: only the first rules leave declared channels out.
func TestLeftOutChannels(t *testing.T) {
	t.Chdir(datafiles.Write(t, stains()))
	first := covered(t, briefly+"cells --set data.rules=1 --out first", "partly_read")[0]
	if first.LeftOutBy["channels"] != 160 || advisedFlags(first) != " --bands 1,2" {
		t.Errorf("%+v", first)
	}
	_, status, _ := ran(t, "job", "status", "first")
	if !strings.Contains(status, "What tells the classes apart may be in the channels") || strings.Contains(status, "epochs=") || strings.Contains(status, "more --epochs") {
		t.Errorf("the remedy is not to read the channels:\n%s", status)
	}
	covered(t, "model eval first", "partly_read")
	says(t, 0, "data import cells -o imported")
	covered(t, briefly+"imported", "")

	covered(t, briefly+"cells --out both", "")
	says(t, 0, "model eval both", "AUC 1.000")
	says(t, 0, "model predict both cells/b/1.tif", "bands 1,2")
}
