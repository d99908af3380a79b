package browser

import (
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// stripes writes a picture whose stripes run across or down.
func stripes(t *testing.T, path string, across bool, width, height, light int) {
	t.Helper()
	img := image.NewGray(image.Rect(0, 0, width, height))
	for i := range img.Pix {
		at := i % width
		if across {
			at = i / width
		}
		img.Pix[i] = byte(at / 2 % 2 * light)
	}
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	file, err := os.Create(path)
	check(t, err)
	check(t, png.Encode(file, img))
	check(t, file.Close())
}

func TestDroppingAPhotoOnTheServer(t *testing.T) {
	t.Parallel()
	const across, down, token = "<b>across", "down", "0123456789abcdef"
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	for i := range 40 {
		stripes(t, in(fmt.Sprintf("set/%s/%d.png", across, i)), true, 16, 16, 100+3*i)
		stripes(t, in(fmt.Sprintf("set/%s/%d.png", down, i)), false, 16, 16, 100+3*i)
	}
	stripes(t, in("dropped.png"), true, 24, 16, 255)
	stripes(t, in("chosen.png"), false, 16, 16, 255)
	check(t, os.WriteFile(in("token"), []byte(token), 0o600))
	const file = "model: {layers: [{type: conv, out: 8, kernel: 3}, {type: relu}, {type: flatten}, {type: linear, out: 2}]}\nbatch: 8\nepochs: 5\n"
	command(t, "train", "--job", jobFile(t, file), "--data", in("set"), "--threads", "1", "--out", in("run"))
	var predicted []struct {
		Predictions []struct{ Probability float64 }
	}
	check(t, json.Unmarshal([]byte(command(t, "model", "predict", in("run"), in("dropped.png"), "--as-is", "-o", "json")), &predicted))
	link := start(t, coordinator, "model", "serve", in("run"), "--as-is", "--listen", "127.0.0.1:0", "--token-file", in("token")).link()

	b := openBrowser(t, []string{link})
	b.visit(link)
	b.until(`document.activeElement.id == "token"`)
	b.dropFile(in("dropped.png"))
	b.shows("#problem", "needs a token")
	b.do(chromedp.KeyEvent(token + kb.Enter))
	b.shows("#classes li:first-child", across) // as text
	b.shows("#classes li:first-child", fmt.Sprintf("%.1f %%", 100*predicted[0].Predictions[0].Probability))
	b.shows("#model", "run · ")
	const picture = `document.querySelector("#picture")`
	b.until(picture + ".naturalWidth == 720 && " + picture + ".naturalHeight == 480")

	first := b.value(picture + ".src")
	b.do(chromedp.Focus(chromedp.CSS("#classes li:first-child button")))
	b.do(chromedp.KeyEvent(kb.Tab + kb.Enter))
	b.shows(`[aria-pressed="true"]`, down)
	if b.value(picture+".src") == first || !strings.Contains(b.value(picture+".alt"), down) {
		t.Error("the second class has no map of its own")
	}

	b.do(chromedp.SetUploadFiles(chromedp.CSS("#file"), []string{in("chosen.png")}))
	b.shows("#status", "chosen.png: "+down)
	b.value(`(() => {
		const clipboardData = new DataTransfer();
		clipboardData.items.add(new File(["a letter"], "pasted.png"));
		dispatchEvent(new ClipboardEvent("paste", {clipboardData}));
	})()`)
	b.shows("#problem", "pasted.png: this is a text file")
	b.until(`document.querySelector("#answer").hidden`)
}
