package ledger

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	"convoy/api"
)

// ReadRows iterates over the rows of the ledger at path without modifying the file.
// Another process may be appending, so an incomplete record ends the iteration
// without an error. The iterator verifies the hash chains, and stops after
// yielding an error.
func ReadRows(path string) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		f, err := os.Open(path)
		if err != nil {
			yield(nil, fmt.Errorf("read ledger: %w", err))
			return
		}
		stopped := errors.New("stopped")
		err = visitVerifiedRows(f, path, func(row *api.LedgerRow) error {
			if !yield(row, nil) {
				return stopped
			}
			return nil
		})
		closed := f.Close()
		if errors.Is(err, stopped) {
			return
		}
		if err = errors.Join(err, closed); err != nil {
			yield(nil, err)
		}
	}
}

// IsLedgerFile reports whether the file at path starts with a valid ledger header.
func IsLedgerFile(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	_, err = readHeader(f, path)
	return errors.Join(err, f.Close()) == nil
}

// visitVerifiedRows verifies each complete row of a ledger file, and passes it to visit.
func visitVerifiedRows(f *os.File, path string, visit func(*api.LedgerRow) error) error {
	initialChain, err := readHeader(f, path)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return fmt.Errorf("read ledger: %w", err)
	}
	size := info.Size()
	in := io.NewSectionReader(f, 0, size)
	tail := chainVerifier{gradientChainHash: initialChain}
	for offset := int64(headerSize); ; {
		row, end, err := readRow(in, offset, size)
		if errors.Is(err, errIncompleteRecord) {
			return nil
		}
		if err == nil {
			err = tail.verifyRow(row)
		}
		if err != nil {
			return fmt.Errorf("ledger %s: %w", path, err)
		}
		if err := visit(row); err != nil {
			return err
		}
		offset = end
	}
}
