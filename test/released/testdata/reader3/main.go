// Reader opens data sets as `train` does. The tests compile it within a release's source, because
// starting that release's coordinator for each of thousands of sets takes too long.
//
// It reads JSON lists of a job file's overrides, and answers each with a layouts.Result.
package main

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"log"
	"os"

	"convoy/data"
	"convoy/internal/jobs/source"
	"convoy/internal/text/printable"
	"convoy/job"
)

type object = map[string]any

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var overrides []string
		if err := in.Decode(&overrides); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		result, err := read(overrides)
		if err != nil {
			result = object{"Stop": printable.Error(err)}
		}
		if err := out.Encode(result); err != nil {
			log.Fatal(err)
		}
	}
}

func read(overrides []string) (object, error) {
	f, err := job.ParseOverrides(overrides...)
	if err != nil {
		return nil, err
	}
	set, err := source.Opener{}.Data(context.Background(), &f)
	if err != nil {
		return nil, err
	}
	m, examples := set.Manifest, []object{}
	pixels := make([]byte, m.ImageBytes())
	for _, split := range []string{data.Train, data.Val, data.Test} {
		for i := range m.Len(split) {
			classes := m.ClassesOf(set.Split(split).Example(i, pixels))
			examples = append(examples, object{"Number": binary.BigEndian.Uint32(pixels), "Split": split, "Classes": classes})
		}
	}
	return object{
		"Digest": m.Digest().String(), "Classes": m.NamesOfClasses(), "Examples": examples, "Notes": set.Notes, "JobFile": string(f.YAML()),
	}, set.Close()
}
