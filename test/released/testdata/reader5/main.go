// Reader is reader3 for release 5 and later ones, whose own package layouts also gives their warnings.
package main

import (
	"context"
	"encoding/json"
	"io"
	"log"
	"os"
	"reflect"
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
	if values["data.skip_broken"] == "true" {
		reflect.ValueOf(&flags).Elem().FieldByName("SkipBroken").SetBool(true) // release 5 lacks the field
	}
	return layouts.Read(context.Background(), values["data"], flags)
}
