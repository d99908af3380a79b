package formats

import (
	"fmt"
	"io"
	"sync"

	"convoy/internal/system/disk"
	"convoy/internal/system/host"
)

// spool is a bulk for the files of archives. It may be read while another file is added.
type spool struct {
	keeping sync.Mutex   // held while a file is added
	lock    sync.RWMutex // of bulk
	bulk    *bulk
	buffer  []byte
	fits    int64 // the size up to which Room need not ask the disk
}

// Room returns an error if size more bytes would nearly fill the disk.
func (s *spool) Room(size int64) error {
	s.keeping.Lock()
	defer s.keeping.Unlock()
	all := s.bulk.size() + size
	if all <= max(s.fits, SmallBytes()) {
		return nil
	}
	space, err := disk.Measure(s.bulk.dir)
	if err != nil {
		return nil // writing reports a full disk
	}
	spare := space.Free - space.MinFree() - size
	if spare < 0 {
		return fmt.Errorf("its files need at least %s in a temporary file in %s, where %s are free: %s",
			host.Bytes(size+space.MinFree()), s.bulk.dir, host.Bytes(space.Free), s.bulk.remedy())
	}
	s.fits = all + min(spare, 64*bulkBuffer)
	return nil
}

// Keep appends the rest of r, and returns it.
func (s *spool) Keep(r io.Reader) (*io.SectionReader, error) {
	s.keeping.Lock()
	defer s.keeping.Unlock()
	if s.buffer == nil {
		s.buffer = make([]byte, 1<<16)
	}
	start := s.bulk.size()
	n, err := io.CopyBuffer(s, r, s.buffer)
	return io.NewSectionReader(s, start, n), err
}

func (s *spool) Write(p []byte) (int, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.bulk.Write(p)
}

func (s *spool) ReadAt(p []byte, offset int64) (int, error) {
	s.lock.RLock()
	defer s.lock.RUnlock()
	return s.bulk.ReadAt(p, offset)
}

func (s *spool) Close() error { return s.bulk.close() }
