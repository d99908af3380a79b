// Package fakeconverter lets a test program stand in for ImageMagick, so that tests need no converter
// and can count its calls. A program that imports it acts as a converter if it is started under such a name.
//
// The files of HEIC and Deep have real headers. In place of compressed pixels they hold what the fake writes.
package fakeconverter

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/internal/test/skip"
)

const logVariable = "TEST_CONVERTER_LOG"

// A file with one of these in place of its image makes the fake misbehave.
const (
	Fail  = "fail"
	Crash = "crash"
	Hang  = "hang"  // and start a child that hangs too, whose process ID is then a line of Calls
	Flood = "flood" // write a huge file, and hang
	// Followed by a command's name and an image, Lack makes that command say that it lacks the format.
	Lack = "lack "
)

func init() {
	name := strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
	if os.Getenv(logVariable) == "" || name != "magick" && name != "convert" {
		return
	}
	if err := convert(name); err != nil {
		_, _ = fmt.Fprintf(os.Stderr, "%s: %v @ error/heic.c/ReadHEICImage/1.\n", name, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func convert(name string) error {
	if len(os.Args) == 1 { // the child of Hang
		time.Sleep(time.Hour)
	}
	coder, _, _ := strings.Cut(os.Args[1], ":")
	file, err := os.ReadFile("in." + coder)
	if err != nil {
		return err
	}
	if err := record(name + " " + strings.Join(os.Args[1:], " ")); err != nil {
		return err
	}
	_, image, _ := bytes.Cut(file, []byte("mdat"))
	if bytes.HasPrefix(image, []byte(Lack+name)) {
		return errors.New("no decode delegate for this image format `HEIC'")
	}
	switch string(image) {
	case Fail:
		return errors.New("unexpected end of file")
	case Crash:
		self, _ := os.FindProcess(os.Getpid())
		return self.Kill()
	case Hang:
		child := exec.Command(os.Args[0])
		if err := child.Start(); err != nil {
			return err
		}
		return errors.Join(record(fmt.Sprint(child.Process.Pid)), child.Wait())
	case Flood:
		err := errors.Join(os.WriteFile("out.pam", nil, 0o600), os.Truncate("out.pam", 256<<20))
		time.Sleep(time.Hour)
		return err
	}
	return os.WriteFile("out.pam", image[max(0, bytes.IndexByte(image, 'P')):], 0o600)
}

func record(line string) error {
	log, err := os.OpenFile(os.Getenv(logVariable), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = log.WriteString(line + "\n")
	return errors.Join(err, log.Close())
}

// Install replaces PATH by a folder with only these commands, magick or convert. calls returns
// the command line of each call so far.
func Install(t *testing.T, commands ...string) (calls func() []string) {
	t.Helper()
	skip.Under(t, skip.Emulation, "an emulated program cannot start itself")
	dir := t.TempDir()
	log := filepath.Join(dir, "log")
	self, err := os.Executable()
	err = errors.Join(err, os.WriteFile(log, nil, 0o600))
	for _, name := range commands {
		if runtime.GOOS == "windows" {
			t.Skip("the fake converter is a symbolic link")
		}
		err = errors.Join(err, os.Symlink(self, filepath.Join(dir, name)))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir)
	t.Setenv(logVariable, log)
	t.Setenv("GORACE", "atexit_sleep_ms=0")
	return func() []string {
		lines, err := os.ReadFile(log)
		if err != nil {
			t.Error(err)
		}
		return strings.FieldsFunc(string(lines), func(r rune) bool { return r == '\n' })
	}
}

// HEIC returns a file that claims to have this size and 1 or 3 channels. The fake converts it to image,
// which is a PNM file or one of the constants.
func HEIC(channels, height, width int, image string) []byte {
	box := func(kind string, content ...[]byte) []byte {
		all := slices.Concat(content...)
		return slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(8+len(all))), []byte(kind), all)
	}
	version := make([]byte, 4)
	size := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(width)), uint32(height))
	properties := box("ipco", box("ispe", version, size), box("pixi", version, []byte{byte(channels), 8, 8, 8}[:1+channels]))
	return slices.Concat(
		box("ftyp", []byte("heic"), version, []byte("mif1heic")),
		box("meta", version, box("pitm", version, []byte{0, 1}), box("iprp", properties, box("ipma", version, []byte{0, 0, 0, 1, 0, 1, 2, 1, 2}))),
		box("mdat", []byte(image)))
}

// Deep is HEIC for a grey JPEG 2000 image of 16 bits.
func Deep(height, width int, image string) []byte {
	size := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(width)), uint32(height))
	return fmt.Appendf(nil, "\xff\x4f\xff\x51\x00\x29\x00\x00%s%s\x00\x01\x0f\xff\xd9mdat%s", size, make([]byte, 24), image)
}

// Photo returns a PNM file with a pattern that depends on seed, and a file that the fake converts to it.
func Photo(channels, height, width, seed int) (pnm, heic []byte) {
	pnm = fmt.Appendf(nil, "P%d\n%d %d\n255\n", 5+channels/3, width, height)
	blocks := make([]byte, 4*4*channels)
	_, _ = rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(blocks) // it never fails
	for y := range height {
		for x := range width {
			for _, v := range blocks[(4*y/height*4+4*x/width)*channels:][:channels] {
				pnm = append(pnm, v/2+byte((x*7+y*3)%16))
			}
		}
	}
	return pnm, HEIC(channels, height, width, string(pnm))
}
