package commands

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rogpeppe/go-internal/testscript"

	"convoy/internal/test/datafiles"
)

// scans writes two DICOM files of each of five patients, whose names, IDs and studies begin with PLANTED:
// scans FOLDER.
func scans(ts *testscript.TestScript, _ bool, args []string) {
	const side = 16
	dir := ts.MkAbs(args[0])
	ts.Check(os.MkdirAll(dir, 0o700))
	for i := range 10 {
		pixels := make([]int, side*side)
		for k := range pixels {
			pixels[k] = k * (i + 1) * len(args[0]) % 4096
		}
		who := fmt.Sprint("PLANTED", args[0], i/2)
		file := datafiles.NewDICOM(side, side, pixels...).Text(0x00100010, "PN", who).Text(0x00100020, "LO", who).Text(0x0020000d, "UI", who).File()
		ts.Check(os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), file, 0o600))
	}
}

// nowhere checks that neither the last command's output nor a file in some folders has a text:
// nowhere TEXT [FOLDER...].
func nowhere(ts *testscript.TestScript, _ bool, args []string) {
	check := func(name string, content []byte) {
		if bytes.Contains(content, []byte(args[0])) {
			ts.Fatalf("%s has %s", name, args[0])
		}
	}
	check("the output", []byte(ts.ReadFile("stdout")+ts.ReadFile("stderr")))
	for _, dir := range args[1:] {
		ts.Check(filepath.WalkDir(ts.MkAbs(dir), func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				check(path, []byte(ts.ReadFile(path)))
			}
			return err
		}))
	}
}
