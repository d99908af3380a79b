package browser

import (
	"bytes"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"
)

var screenshots = flag.String("screenshots", "", "`folder` for the manual's pictures of the page")

func TestScreenshots(t *testing.T) {
	if *screenshots == "" {
		t.Skip("run make screenshots")
	}
	c := startCluster(t, []string{"a", "b", "c"})
	for i := range 3 {
		c.startWorker("--id", fmt.Sprint("lab-", i+1))
	}
	submit := func(owner, name, settings string) string {
		t.Setenv("CONVOY_USER", owner)
		return c.submit("model: lenet-relu\ndata: digits\nname: " + name + "\n" + settings)
	}
	first := submit("ada", "baseline", "epochs: 1\noptimizer: {lr: 0.04}")
	c.run("job", "watch", first)
	fast := submit("ada", "fast", "epochs: 20\ntags: [lesson-3]\nworkers: {min: 2}")
	slow := submit("grace", "careful", "epochs: 20\noptimizer: {lr: 0.04}")
	submit("alan", "momentum", "optimizer: {lr: 0.02, momentum: 0.9}\npriority: -1")

	page := c.pageLink("a")
	b := openBrowser(t, []string{page}, chromedp.Flag("disable-lcd-text", true))
	for _, id := range []string{slow, fast} {
		b.visit(page + "?job=" + id)
		b.shows("#epochs tr:nth-child(5)", "%")
	}
	for _, shot := range []struct {
		name, path, last string
		width, height    int64
	}{
		{"light", "#light", ".best", 1280, 1200},
		{"dark", "?job=" + fast + "#dark", "#timing", 1280, 910},
		{"network", "network?layer=4&job=" + first + "#light", "#maps", 1280, 1070},
		{"phone", "?job=" + slow, ".best", 360, 780},
		{"projector", "#projector", ".best", 1280, 720},
	} {
		b.do(chromedp.EmulateViewport(shot.width, shot.height))
		b.visit(page + shot.path)
		b.shows("#state", "live")
		b.until(fmt.Sprintf("document.querySelector(%q)", shot.last))
		content := b.do(chromedp.CaptureScreenshot())
		check(t, os.WriteFile(filepath.Join(*screenshots, shot.name+".png"), shrunk(t, content), 0o644))
	}
}

// shrunk keeps the 256 most frequent colours of a PNG file. Similar ones count as one.
func shrunk(t *testing.T, content []byte) []byte {
	img, err := png.Decode(bytes.NewReader(content))
	check(t, err)
	counts := map[color.Color]int{}
	for y := range img.Bounds().Dy() {
		for x := range img.Bounds().Dx() {
			counts[img.At(x, y)]++
		}
	}
	small, seen := image.NewPaletted(img.Bounds(), nil), map[[3]uint32]bool{}
	for _, c := range slices.SortedFunc(maps.Keys(counts), func(a, b color.Color) int { return counts[b] - counts[a] }) {
		r, g, b, _ := c.RGBA()
		if similar := [3]uint32{r >> 11, g >> 11, b >> 11}; !seen[similar] && len(small.Palette) < 256 {
			small.Palette, seen[similar] = append(small.Palette, c), true
		}
	}
	draw.Draw(small, small.Rect, img, image.Point{}, draw.Src)
	var out bytes.Buffer
	check(t, (&png.Encoder{CompressionLevel: png.BestCompression}).Encode(&out, small))
	return out.Bytes()
}
