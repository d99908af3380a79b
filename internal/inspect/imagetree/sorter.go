package imagetree

import (
	"bufio"
	"container/heap"
	"errors"
	"io"
	"iter"
	"os"
	"slices"
	"strings"

	"convoy/internal/system/platform"
)

const (
	runNames   = 8192 // are sorted in memory
	mergeBytes = 256  // of the buffer for each run: 31 KiB for a million names
)

// A sorter is an external merge sort for the names of a folder. It writes sorted runs to a scratch
// file, each name followed by a zero byte. If that file cannot be written, the remaining names stay
// in memory. The zero value is ready to use.
type sorter struct {
	names   []string // that are in no run
	scratch *os.File
	ends    []int64 // of the runs in scratch
}

func (s *sorter) add(name string) {
	if s.names = append(s.names, name); len(s.names) == runNames && s.spill() == nil {
		s.names = s.names[:0]
	}
}

func (s *sorter) spill() (err error) {
	if s.scratch == nil {
		if s.scratch, err = platform.Scratch(os.TempDir()); err != nil {
			return err
		}
	}
	if _, err := s.scratch.WriteString(s.run()); err != nil {
		return err
	}
	end, err := s.scratch.Seek(0, io.SeekCurrent)
	if err == nil {
		s.ends = append(s.ends, end)
	}
	return err
}

// run returns the names in memory as a run.
func (s *sorter) run() string {
	slices.Sort(s.names)
	return strings.Join(append(s.names, ""), "\x00")
}

// sorted yields all names in bytewise order. If it ends early it sets failure.
func (s *sorter) sorted(failure *error) iter.Seq[string] {
	return func(yield func(string) bool) {
		// Each run begins with an empty name, which no file has.
		runs := merge{{rest: bufio.NewReaderSize(strings.NewReader(s.run()), mergeBytes)}}
		s.names = nil
		start := int64(0)
		for _, end := range s.ends {
			runs = append(runs, cursor{rest: bufio.NewReaderSize(io.NewSectionReader(s.scratch, start, end-start), mergeBytes)})
			start = end
		}
		for len(runs) > 0 && (runs[0].name == "" || yield(runs[0].name)) {
			switch name, err := runs[0].rest.ReadString(0); {
			case err == nil:
				runs[0].name = name[:len(name)-1]
				heap.Fix(&runs, 0)
			case errors.Is(err, io.EOF):
				heap.Pop(&runs)
			default:
				*failure = err
				return
			}
		}
	}
}

func (s *sorter) close() {
	if s.scratch != nil {
		_ = s.scratch.Close() // its content is not needed
	}
}

// A cursor is the unread part of a run.
type cursor struct {
	name string
	rest *bufio.Reader
}

// A merge is a heap of runs by their next names.
type merge []cursor

func (m merge) Len() int           { return len(m) }
func (m merge) Less(i, j int) bool { return m[i].name < m[j].name }
func (m merge) Swap(i, j int)      { m[i], m[j] = m[j], m[i] }
func (m *merge) Push(c any)        { *m = append(*m, c.(cursor)) }

func (m *merge) Pop() any {
	last := (*m)[len(*m)-1]
	*m = (*m)[:len(*m)-1]
	return last
}
