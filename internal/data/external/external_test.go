package external

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/internal/data/imagefile"
	"convoy/internal/test/fakeconverter"
	"convoy/internal/test/testenv"
)

// privateTemp gives the test a temporary folder of its own, which must be empty in the end.
func privateTemp(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Cleanup(func() {
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Errorf("left behind: %v, %v", left, err)
		}
	})
}

func TestOrderOfConverters(t *testing.T) {
	calls := fakeconverter.Install(t, "magick", "convert")
	privateTemp(t)
	pnm, file := fakeconverter.Photo(3, 4, 6, 1)
	const args = " heic:in.heic[0] -colorspace sRGB -depth 8 pam:out.pam"
	if c, err := Installed().Convert(t.Context(), file); err != nil || c.By != magick || !bytes.Equal(c.File, pnm) {
		t.Errorf("%+v, %v", c, err)
	}
	file = fakeconverter.HEIC(3, 4, 6, fakeconverter.Lack+"magick"+string(pnm))
	if c, err := Installed().Convert(t.Context(), file); err != nil || c.By != magick6 || !bytes.Equal(c.File, pnm) {
		t.Errorf("%+v, %v", c, err)
	}
	if got := calls(); !slices.Equal(got, []string{"magick" + args, "magick" + args, "convert" + args}) {
		t.Errorf("calls: %q", got)
	}
}

func TestCommandsOfOtherSystems(t *testing.T) {
	if magick6.existsOn("windows") || sips.existsOn("linux") || !sips.existsOn("darwin") || !magick.existsOn("windows") {
		t.Error("a command would be taken for another program")
	}
}

func TestFailures(t *testing.T) {
	turned, _ := fakeconverter.Photo(3, 6, 4, 1)
	for image, want := range map[string]string{
		fakeconverter.Fail:            "ImageMagick's magick cannot read this HEIC file (magick: unexpected end of file): try a newer converter, with libheif 1.18",
		fakeconverter.Crash:           "(it crashed, signal: killed)",
		fakeconverter.Flood:           "(it was stopped after writing more than",
		fakeconverter.Lack + "magick": "no installed converter reads HEIC",
		string(turned):                "(it gave 4×6 pixels, and the file has 6×4)",
		"":                            "(its result is not read",
	} {
		t.Run(want, func(t *testing.T) {
			fakeconverter.Install(t, "magick")
			privateTemp(t)
			_, err := Installed().Convert(t.Context(), fakeconverter.HEIC(3, 4, 6, image))
			if err == nil || !strings.Contains(err.Error(), want) || errors.As(err, new(Missing)) != strings.HasPrefix(image, fakeconverter.Lack) {
				t.Error(err)
			}
		})
	}
}

func TestEachConverterGivesItsReason(t *testing.T) {
	fakeconverter.Install(t, "magick", "convert")
	_, err := Installed().Convert(t.Context(), fakeconverter.HEIC(3, 4, 6, fakeconverter.Fail))
	if err == nil || !strings.Contains(err.Error(), "(magick: unexpected end of file), nor can ImageMagick's convert (convert: unexpected end of file)") {
		t.Error(err)
	}
}

func TestTimeLimit(t *testing.T) {
	calls := fakeconverter.Install(t, "magick", "convert")
	privateTemp(t)
	p := Installed()
	p.timeLimit = func(Header) time.Duration { return 50 * time.Millisecond }
	_, err := p.Convert(t.Context(), fakeconverter.HEIC(3, 4, 6, fakeconverter.Hang))
	if err == nil || !strings.Contains(err.Error(), "magick cannot read this HEIC file (it was stopped after 50ms)") {
		t.Error(err)
	}
	if got := calls(); slices.ContainsFunc(got, func(call string) bool { return strings.HasPrefix(call, "convert") }) {
		t.Errorf("a second converter got the file: %q", got)
	}
}

func TestCancellingKillsChildren(t *testing.T) {
	if _, err := os.Stat("/proc/self/cmdline"); err != nil {
		t.Skip("the test looks for processes in /proc")
	}
	calls := fakeconverter.Install(t, "magick")
	privateTemp(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() {
		_, err := Installed().Convert(ctx, fakeconverter.HEIC(3, 4, 6, fakeconverter.Hang))
		ended <- err
	}()
	await(t, "the converter's child starts", func() bool { return len(calls()) == 2 })
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	await(t, "the converter's child ends", func() bool {
		command, _ := os.ReadFile(filepath.Join("/proc", calls()[1], "cmdline")) // that of a zombie is empty
		return len(command) == 0
	})
}

// await polls, because the events are those of other processes.
func await(t *testing.T, what string, happened func() bool) {
	ctx, _ := testenv.PatientContext(t)
	for tick := time.Tick(5 * time.Millisecond); !happened(); {
		select {
		case <-tick:
		case <-ctx.Done():
			t.Fatalf("waiting until %s: %v", what, context.Cause(ctx))
		}
	}
}

func TestNoTemporaryFolder(t *testing.T) {
	fakeconverter.Install(t, "magick")
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	_, file := fakeconverter.Photo(3, 4, 6, 1)
	if _, err := Installed().Convert(t.Context(), file); !Stops(err) || !strings.Contains(err.Error(), "TMPDIR") {
		t.Error(err)
	}
}

func TestTally(t *testing.T) {
	var tally Tally
	if tally.Add("a.png", 0, nil) || tally.Add("b.heic", 0, errors.New("broken")) || tally.Note().String() != "" || tally.Missing() != nil {
		t.Errorf("%+v", tally)
	}
	for _, by := range []Program{djxl, magick6, magick6} {
		tally.Add("c", by, nil)
	}
	for _, name := range []string{"d.avif", "e.avif"} {
		tally.Add(name, 0, Missing{Format: imagefile.AVIF})
	}
	if got := tally.Note().String(); !strings.HasPrefix(got, "ImageMagick's convert read 2 files, djxl read 1 file: ") {
		t.Error(got)
	}
	if got := tally.Missing().Error(); !strings.HasPrefix(got, "no installed converter reads AVIF (2 files, such as d.avif): install ImageMagick") {
		t.Error(got)
	}
}

func TestRemedies(t *testing.T) {
	for _, c := range []struct {
		missing       Missing
		manager, want string
	}{
		{Missing{Format: imagefile.HEIC}, "apt", "`apt install imagemagick libheif-examples`"},
		{Missing{Format: imagefile.HEIC, libheif: true}, "apt", "`apt install libheif-plugin-libde265`"},
		{Missing{Format: imagefile.AVIF, alpha: true}, "apt", "`apt install libheif-examples`"},
		{Missing{Format: imagefile.JPEGXL}, "apt", "`apt install libjxl-tools`"},
		{Missing{Format: imagefile.JPEGXL}, "brew", "`brew install jpeg-xl`"},
		{Missing{Format: imagefile.JPEG2000}, "winget", "`winget install ImageMagick.ImageMagick`"},
		{Missing{Format: imagefile.JPEG2000}, "", "install ImageMagick with OpenJPEG"},
	} {
		if got := c.missing.remedy(c.manager); !strings.HasSuffix(got, c.want) {
			t.Errorf("%+v with %s: %s", c.missing, c.manager, got)
		}
	}
}
