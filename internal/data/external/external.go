// Package external reads HEIC, AVIF, JPEG XL and JPEG 2000, also in DICOM, with a converter that the user
// has installed: ImageMagick, the tools of libheif or libjxl, or sips on macOS. Go has no well-kept decoders
// for them under a permissive licence.
//
// It reads the headers itself. So sizes cost no process, no converter sees an image that is too large, and
// a converter's result can be checked. A converter gets a copy of the file under a fixed name in a private
// folder, and has limits on its time and its output.
//
// Package infer and the servers of models must not import this package: they start no process.
package external

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"convoy/internal/data/imagefile"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
	"convoy/internal/text"
)

// Programs are the converters on this machine. They are safe for concurrent use.
type Programs struct {
	paths     func() [endOfPrograms]string
	timeLimit func(h Header) time.Duration
}

// Installed returns the converters in PATH. It looks for them when they are first needed.
func Installed() *Programs {
	return &Programs{timeLimit: timeLimit, paths: sync.OnceValue(func() (paths [endOfPrograms]string) {
		for p := magick; p < endOfPrograms; p++ {
			if path, err := exec.LookPath(commands[p]); err == nil && p.existsOn(runtime.GOOS) {
				paths[p] = path
			}
		}
		return paths
	})}
}

// timeLimit leaves room for a busy machine: a megapixel takes about a tenth of a second.
func timeLimit(h Header) time.Duration {
	return time.Minute + 5*time.Second*time.Duration(h.pixels()/1e6)
}

// Identity changes if a converter is installed, removed or replaced. It belongs into the key of a cache.
func (p *Programs) Identity() string {
	var all strings.Builder
	for _, path := range p.paths() {
		if info, err := os.Stat(path); err == nil {
			fmt.Fprintln(&all, path, info.Size(), info.ModTime().UnixNano())
		}
	}
	return all.String()
}

// Converted is the result of a converter.
type Converted struct {
	Header        // of the original file
	File   []byte // the upright image, in a format that package imagefile reads
	By     Program
}

// errMachine marks the errors that say nothing about the file, such as a full disk.
var errMachine = errors.New("no converter can run")

// Stops reports whether an error of reading a file is one of this machine or this command. The file
// is then not broken, and must not be left out.
func Stops(err error) bool {
	return errors.As(err, &host.Shortage{}) || errors.Is(err, errMachine) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
}

// Convert converts the content of a file for which Needed is true. It waits while other conversions use
// all cores or too much memory. The error is a Missing if no converter reads the format.
func (p *Programs) Convert(ctx context.Context, content []byte) (Converted, error) {
	h, err := ReadHeader(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return Converted{}, err
	}
	release, err := reserve(ctx, h)
	if err != nil {
		return Converted{}, err
	}
	defer release()
	convert := p.firstThatReads
	if h.Format == imagefile.DICOM2000 {
		convert = p.convertDICOM
	}
	file, by, err := convert(ctx, h, content)
	if err != nil {
		return Converted{}, err
	}
	return Converted{h, file, by}, nil
}

// firstThatReads tries the converters for a file in their order.
func (p *Programs) firstThatReads(ctx context.Context, h Header, content []byte) ([]byte, Program, error) {
	var failed unreadable
	missing, paths := Missing{Format: h.Format}, p.paths()
	for _, program := range programsFor(h) {
		if paths[program] == "" {
			continue
		}
		file, err := process{program, paths[program], h, p.timeLimit(h)}.convert(ctx, content)
		switch {
		case err == nil:
			return file, program, nil
		case ctx.Err() != nil, Stops(err):
			return nil, 0, cmp.Or(ctx.Err(), err)
		case errors.As(err, new(exceeded)):
			return nil, 0, unreadable{h, []complaint{{program, err}}}
		case errors.Is(err, errLacks):
			missing.libheif = missing.libheif || program == heifDec || program == heifConvert
		case errors.Is(err, errOpaque):
			missing.alpha = true
		default:
			failed = unreadable{h, append(failed.complaints, complaint{program, err})}
		}
	}
	if failed.complaints != nil {
		return nil, 0, failed
	}
	return nil, 0, missing
}

// unreadable is the error for a file on which all converters have failed. It has the reason of each, because
// ImageMagick does not always pass on that of its library.
type unreadable struct {
	header     Header
	complaints []complaint
}

type complaint struct {
	by  Program
	why error
}

func (u unreadable) Error() string {
	all := fmt.Sprintf("%v cannot read this %s file (%v)", u.complaints[0].by, u.header.Format, u.complaints[0].why)
	for _, c := range u.complaints[1:] {
		all += fmt.Sprintf(", nor can %v (%v)", c.by, c.why)
	}
	return all + ": try a newer converter" + text.If(u.header.Format == imagefile.HEIC, ", with libheif 1.18 or later") + ", or copy the file again"
}

// convertedPixel is about the number of bytes that a pixel needs in a converter and in its result.
const convertedPixel = 24

// running limits the memory, in bytes, of all converters at the same time. A larger image is converted alone.
var running = sync.OnceValues(func() (*semaphore.Weighted, int64) {
	bytes := min(8<<30, host.Memory()/4)
	return semaphore.NewWeighted(bytes), bytes
})

// reserve takes at least a core's share of the memory, which also bounds the number of processes.
func reserve(ctx context.Context, h Header) (release func(), _ error) {
	need := h.pixels() * convertedPixel
	if err := host.Afford(fmt.Sprintf("converting an image of %d×%d pixels", h.Width, h.Height), need, "make it smaller"); err != nil {
		return nil, err
	}
	memory, all := running()
	need = min(max(need, all/int64(threads.Cores())), all)
	return func() { memory.Release(need) }, memory.Acquire(ctx, need)
}
