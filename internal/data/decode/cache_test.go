package decode

import (
	"bytes"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/data/imagefile"
	"convoy/internal/test/datafiles"
)

func TestCachedPhotoIsNotPreparedAgain(t *testing.T) {
	file, h := datafiles.Grey(t, 140, 150, 9), imagefile.Header{Height: 140, Width: 150}
	c := conversion{Form: dataset.Form{Height: 8, Width: 9}}
	c.useCache(t.TempDir(), 1)
	want, wantRead, err := c.cached(file, h)
	if err != nil {
		t.Fatal(err)
	}
	c.Height = 4 // which only preparing would notice
	if got, gotRead, err := c.cached(file, h); err != nil || !bytes.Equal(got, want) || gotRead != wantRead {
		t.Errorf("%d bytes of %+v, %v: want the %d of %+v", len(got), gotRead, err, len(want), wantRead)
	}
}
