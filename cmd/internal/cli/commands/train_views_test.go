package commands

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/text"
)

// The photos are noise of 4:1 in two sizes, so the result is weak.
func TestAllViewsAgreeOnAStagedRunOfLongPhotos(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	random := rand.New(rand.NewPCG(1, 2))
	for i := range 100 {
		side, folder := 28+i%3/2*4, "strips/"+[]string{"good", "bad"}[i%2]
		m := image.NewGray(image.Rect(0, 0, 4*side, side))
		for k := range m.Pix {
			m.Pix[k] = uint8(random.Uint32())
		}
		var file bytes.Buffer
		must(t, png.Encode(&file, m))
		must(t, os.MkdirAll(folder, 0o755))
		must(t, os.WriteFile(fmt.Sprintf("%s/%d.png", folder, i), file.Bytes(), 0o644))
	}
	must(t, os.WriteFile("job.yaml", []byte("model: lenet-relu\nepochs: 3\nbatch: 8\nlocal_steps: 4\nstages: [{epochs: 1, freeze: backbone}, {}]"), 0o644))
	wantAll(t, 0, "data check strips", "100 images are long", "75 %")
	const caution = "The centre crop cuts off 75 %"
	printed := wantAll(t, 0, "train --job job.yaml --data strips --resize 28 --fit crop --out run --http 127.0.0.1:0",
		"note: the centre crop cuts off 75 %", caution, "STAGE", "coordinator job web run")

	var epochs []runs.EpochJSON
	must(t, json.Unmarshal([]byte(command(t, "job", "history", "run", "-o", "json")), &epochs))
	if len(epochs) != 3 || epochs[0].Stage != 1 || epochs[1].Stage != 2 {
		t.Fatalf("epochs: %+v", epochs)
	}
	for row, err := range runs.Open("run").Rows(t.Context(), 0) {
		must(t, err)
		if row.TookUs == 0 {
			t.Errorf("step %d has no time", row.Step)
		}
	}
	loss := text.Loss(epochs[2].TrainLoss)
	wantAll(t, 0, "job status run", loss, caution)
	wantAll(t, 0, "job plot run -o run.svg", loss)
	command(t, "job", "report", "run", "-o", "run.html")
	page, err := os.ReadFile("run.html")
	must(t, err)
	for _, want := range []string{"Training loss</dt><dd>" + loss, caution, "<th>Stage", `<line class="stage"`} {
		if !bytes.Contains(page, []byte(want)) {
			t.Errorf("the report lacks %q", want)
		}
	}

	_, steps, _ := strings.Cut(printed, "What next?")
	for _, next := range []string{"model eval ", "model predict "} {
		_, args, _ := strings.Cut(steps, next)
		args, _, _ = strings.Cut(args, "\n")
		words := strings.Fields(strings.Replace(args, "IMAGE", "strips/good/0.png", 1))
		command(t, append(strings.Fields(next), words...)...)
	}
}
