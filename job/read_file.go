package job

import (
	"errors"
	"fmt"

	"convoy/internal/system/bounded"
)

// maxFileBytes limits a job file together with its recorded changes of the rate, in UTF-16. Each unit of
// maxChangesSize takes fewer than 20 characters.
const maxFileBytes = 2 * (maxSource + 20*maxChangesSize)

// ReadSource returns the content of a job file or a sweep file, for Parse or ParseSweep. It refuses a file that is
// far too long without reading it whole. The path may name a pipe.
func ReadSource(path string) ([]byte, error) {
	source, err := bounded.ReadFile(path, maxFileBytes)
	if _, is := errors.AsType[*bounded.TooLargeError](err); is {
		return nil, fmt.Errorf("%s has more than the limit of %d KiB", path, maxSource>>10)
	}
	return source, err
}
