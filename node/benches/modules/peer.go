// Packs a module with `git archive` and Go's own zip code, and prints its sum.
// Arguments: the repository, the commit, the folder, the module's path and its version.
package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"log"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/mod/module"
	"golang.org/x/mod/sumdb/dirhash"
	modzip "golang.org/x/mod/zip"
)

type file struct {
	path string
	*zip.File
}

func (f file) Path() string                 { return f.path }
func (f file) Lstat() (os.FileInfo, error)  { return f.FileInfo(), nil }
func (f file) Open() (io.ReadCloser, error) { return f.File.Open() }

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	repository, commit, folder := os.Args[1], os.Args[2], os.Args[3]
	archive := must(exec.Command("git", "-C", repository, "archive", "--format=zip", commit+":"+folder).Output())
	var files []modzip.File
	for _, member := range must(zip.NewReader(bytes.NewReader(archive), int64(len(archive)))).File {
		if !strings.HasSuffix(member.Name, "/") {
			files = append(files, file{member.Name, member})
		}
	}
	out := must(os.CreateTemp("", "module"))
	defer os.Remove(out.Name())
	must(0, modzip.Create(out, module.Version{Path: os.Args[4], Version: os.Args[5]}, files))
	fmt.Println(must(dirhash.HashZip(out.Name(), dirhash.Hash1)))
}
