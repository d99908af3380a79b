package rules

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"convoy/internal/data/dataset"
	"convoy/internal/data/dicomfile"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
)

// This file tells the patients of DICOM files apart by their headers.

// patientFields tell patients apart, the best first. Anonymising often empties one, or gives all files the
// same value. A study is one visit of one patient.
var patientFields = []struct {
	name string
	of   func(dicomfile.Subject) string
}{
	{"PatientID", func(s dicomfile.Subject) string { return s.ID }},
	{"PatientName", func(s dicomfile.Subject) string { return s.Name }},
	{"StudyInstanceUID", func(s dicomfile.Subject) string { return s.Study }},
}

// PatientAttribute returns the attribute dataset.Patients, or nothing if subjects has none of the paths. Only the
// order in which the patients first appear is ever shown or stored.
func PatientAttribute(paths []string, subjects map[string]dicomfile.Subject) []dataset.Attribute {
	var left []string
	for _, path := range paths {
		if _, is := subjects[path]; is {
			left = append(left, path)
		}
	}
	if left == nil {
		return nil
	}
	all, groups, byFile := left, 0, map[string]string{}
	var used []string
	var numbered []map[string]string // the patient of each value of each field; nil for a field that is not used
	for _, field := range patientFields {
		first := field.of(subjects[all[0]])
		if lists.Find(all, func(path string) bool { return field.of(subjects[path]) != first }) == "" {
			numbered = append(numbered, nil)
			continue
		}
		numbers := map[string]string{}
		numbered = append(numbered, numbers)
		left = lists.Where(left, func(path string) bool {
			value := field.of(subjects[path])
			if value == "" {
				return true
			} else if numbers[value] == "" {
				groups++
				numbers[value] = "patient " + strconv.Itoa(groups)
			}
			byFile[filepath.ToSlash(path)] = numbers[value]
			return false
		})
		if len(numbers) > 0 {
			used = append(used, field.name)
		}
	}
	a := dataset.Attribute{Name: dataset.Patients, Of: func(file string) string { return byFile[file] }, Note: patientsNote(len(all), len(left), groups, used)}
	if groups > 0 {
		a.OfOther = func(o dataset.Other) (string, bool) { return patientOf(dicomfile.Subject(o.Subject), numbered) }
	}
	return []dataset.Attribute{a}
}

// patientOf returns the number of a further file's patient, or "" for a new one. known is false if its header
// has none of the fields that tell the set's patients apart.
func patientOf(s dicomfile.Subject, numbered []map[string]string) (patient string, known bool) {
	for i, field := range patientFields {
		if value := field.of(s); value != "" && len(numbered[i]) > 0 {
			return numbered[i][value], true
		}
	}
	return "", false
}

// patientsNote describes the groups of some files. unknown files have none.
func patientsNote(files, unknown, groups int, fields []string) notice.Notice {
	const nameThem = "--group-column or --group-pattern names the patients"
	if groups == 0 {
		return notice.Notef("unknown_patients", "the DICOM headers do not tell patients apart, so one patient's images may get into several splits").Advise(nameThem)
	}
	note := fmt.Sprintf("by %s, the %d DICOM images are of %s", strings.Join(fields, " or else "), files-unknown, text.NumberOf(groups, "patient"))
	outcome, remedy := ", and none is divided when a split is set aside", "--group-column none allows that"
	if fields[len(fields)-1] == patientFields[len(patientFields)-1].name {
		note += " or visits (PatientID is empty, or the same in all files)"
		remedy = nameThem + " if some came more than once"
	}
	if groups == files-unknown {
		outcome, remedy = ", one image each", nameThem+" if that is not so"
	}
	remedy += text.If(unknown > 0, fmt.Sprintf("; %d more name no patient, and each counts as one", unknown))
	return notice.Notef("patients", "%s%s", note, outcome).Advise("%s", remedy)
}
