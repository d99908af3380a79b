// Reader is reader3 for releases since format 5, whose own package layouts also gives their warnings.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"strings"

	"convoy/job/reading"
	"convoy/test/layouts"
)

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var overrides []string
		if err := in.Decode(&overrides); err == io.EOF {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		if err := out.Encode(read(overrides)); err != nil {
			log.Fatal(err)
		}
	}
}

func read(overrides []string) layouts.Result {
	values := map[string]string{}
	for _, override := range overrides {
		key, value, _ := strings.Cut(override, "=")
		values[key] = value
	}
	var flags reading.Reading
	for _, f := range flags.Fields() {
		*f.Value = values[f.Key()]
	}
	return layouts.Read(context.Background(), values["data"], flags)
}
