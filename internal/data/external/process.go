package external

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"

	"convoy/internal/system/disk"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// A process is one run of a converter.
type process struct {
	program   Program
	path      string
	header    Header
	timeLimit time.Duration
}

// errLacks means that a converter does not read a format.
var errLacks = errors.New("the converter lacks the format")

// exceeded says which limit has stopped a converter. No other converter is then tried.
type exceeded string

func (e exceeded) Error() string { return string(e) }

// convert returns the image as Converted.File, and leaves no file behind.
func (p process) convert(ctx context.Context, content []byte) (file []byte, err error) {
	dir, err := os.MkdirTemp("", "convoy-converter-")
	if err != nil {
		return nil, scratchError(err)
	}
	defer func() { _ = os.RemoveAll(dir) }() // a virus scanner may hold a file, and the image is still good
	content = p.edited(content)
	c := p.program.call(p.header)
	if err := os.WriteFile(filepath.Join(dir, c.in), content, 0o600); err != nil {
		return nil, scratchError(err)
	}
	const largestPixel, metadata = 8, 1 << 20
	largest := p.header.pixels()*largestPixel + int64(len(content)) + metadata
	said, err := p.run(ctx, dir, c.args, 16*largest+64<<20) // ImageMagick may keep its pixels in files
	if err == nil {
		file, err = readStart(firstFrame(dir, c.out), largest)
	}
	if err == nil {
		file, err = checked(p.header, file)
	}
	if err == nil || errors.Is(err, errOpaque) {
		return file, err
	}
	if space, unknown := disk.Measure(dir); unknown == nil && space.Free < metadata {
		return nil, scratchError(errors.New("its disk is full"))
	}
	return nil, explain(err, said)
}

// edited returns the copy of a file that the converter gets.
func (p process) edited(content []byte) []byte {
	edits := p.header.relinks
	switch p.program {
	case sips: // which does not use libheif
		return content
	case heifDec, heifConvert:
		edits = slices.Concat(edits, p.header.edits)
	}
	if len(edits) > 0 {
		content = slices.Clone(content)
	}
	for _, edit := range edits {
		copy(content[edit.at:], edit.with)
	}
	return content
}

func scratchError(err error) error {
	return failure.Mark(fmt.Errorf("a converter needs a temporary folder in %s: %w: make room there, or name another folder in TMPDIR (TMP on Windows)", os.TempDir(), err), errMachine)
}

// run returns the start of what the converter has printed. Its folder may grow to most bytes.
func (p process) run(ctx context.Context, dir string, args []string, most int64) (said string, _ error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	cmd := exec.CommandContext(ctx, p.path, args...)
	var printed start
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = dir, &printed, &printed, time.Second
	cmd.Env = append(cmd.Environ(), "LC_ALL=C", "TMPDIR="+dir, "MAGICK_TEMPORARY_PATH="+dir, "MAGICK_THREAD_LIMIT=1")
	killAsGroup(cmd)
	runtime.LockOSThread() // see killAsGroup
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return "", failure.Mark(fmt.Errorf("%v cannot be started: %w: install it again", p.program, err), errMachine)
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	limit, look := time.After(p.timeLimit), time.Tick(100*time.Millisecond)
	for {
		select {
		case <-limit:
			stop(exceeded(fmt.Sprintf("it was stopped after %v", p.timeLimit)))
		case <-look:
			if folderBytes(dir) > most {
				stop(exceeded("it was stopped after writing more than " + host.Bytes(most)))
			}
		case err := <-ended:
			if errors.Is(err, exec.ErrWaitDelay) { // it has succeeded, and the output is open elsewhere
				err = nil
			}
			return string(printed), cmp.Or(context.Cause(ctx), err)
		}
	}
}

// start keeps the first bytes that are written to it.
type start []byte

func (s *start) Write(b []byte) (int, error) {
	const most = 4096
	*s = append(*s, b[:min(len(b), most-len(*s))]...)
	return len(b), nil
}

func folderBytes(dir string) (bytes int64) {
	entries, _ := os.ReadDir(dir) // the time limit remains
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

// firstFrame returns the path of a converter's result. djxl adds a number to the name for each frame of an animation.
func firstFrame(dir, name string) string {
	entries, _ := os.ReadDir(dir) // reading the file reports the error
	for _, e := range entries {
		if strings.Replace(strings.ReplaceAll(e.Name(), "0", ""), "-", "", 1) == name {
			name = e.Name()
		}
	}
	return filepath.Join(dir, name)
}

// readStart reads at most most bytes of a converter's result. What follows them can only be further frames.
func readStart(path string, most int64) ([]byte, error) {
	info, err := os.Lstat(path)
	if err != nil || !info.Mode().IsRegular() {
		return nil, errNoImage
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // only read
	content := make([]byte, min(info.Size(), most))
	_, err = io.ReadFull(f, content)
	return content, err
}

var errNoImage = errors.New("it wrote no image")

// explain turns the failure of a converter into its reason, or into errLacks.
func explain(err error, said string) error {
	exit, exited := errors.AsType[*exec.ExitError](err)
	lower := strings.ToLower(said)
	switch {
	case errors.Is(err, errMachine):
		return err
	case errors.As(err, new(exceeded)):
	case slices.ContainsFunc(lacking, func(words string) bool { return strings.Contains(lower, words) }):
		return errLacks
	case exited && !exit.Exited():
		err = fmt.Errorf("it crashed, %w", err)
	case (exited || errors.Is(err, errNoImage)) && reason(said) != "":
		err = errors.New(reason(said))
	}
	return err
}

// chatter matches the lines that converters also print when they succeed.
var chatter = regexp.MustCompile(`^(JPEG XL decoder v|Read \d+ compressed|Decoded to pixels|File contains \d+ image|WARNING: The convert command|$)`)

// reason returns a converter's first complaint, without the places in its source code.
func reason(said string) string {
	for line := range strings.Lines(said) {
		if line = strings.TrimSpace(line); !chatter.MatchString(line) {
			line, _, _ = strings.Cut(line, " @ ")
			return layout.Abridged([]string{printable.Text(line)}, 120)[0]
		}
	}
	return ""
}
