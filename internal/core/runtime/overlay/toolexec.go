package overlay

import (
	"context"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
)

//go:embed rewriter/*.go
var rewriterSource embed.FS

// useRewriter builds the rewriter once for each toolchain, and has the go command run it.
func (b *build) useRewriter() error {
	files := map[string]string{"go.mod": "module rewriter\n\ngo 1.27\n"}
	names, err := fs.Glob(rewriterSource, "rewriter/*.go")
	if err != nil {
		return err
	}
	for _, name := range names {
		text, err := rewriterSource.ReadFile(name)
		if err != nil {
			return err
		}
		if !strings.HasSuffix(name, "_test.go") {
			files[path.Base(name)] = string(text)
		}
	}
	source, err := b.cache.folder(files)
	if err != nil {
		return err
	}
	program := "rewriter" + b.hostExe()
	folder, err := b.cache.entry(source+b.GOROOT+b.GOVERSION, func(folder string) error {
		version := "-ldflags=-w -X main.version=" + filepath.Base(source)
		command := b.buildTool(context.Background(), source, version, "-o", filepath.Join(folder, program))
		if out, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("building the source rewriter: %w: %s", err, out)
		}
		return nil
	})
	tool, quote := filepath.Join(folder, program), "'"
	if strings.Contains(tool, quote) {
		quote = `"`
	}
	b.flags = append(b.flags, "-toolexec="+quote+tool+quote)
	return err
}

// buildTool returns the go build of a program of ours, for this machine.
func (b *build) buildTool(ctx context.Context, folder string, flags ...string) *exec.Cmd {
	command := exec.CommandContext(ctx, filepath.Join(b.GOROOT, "bin", "go"+b.hostExe()), append([]string{"build"}, flags...)...)
	command.Dir = folder
	// An empty value would leave the user's "go env -w" in force.
	command.Env = append(os.Environ(), "GOFLAGS=-buildvcs=false", "GOWORK=off", "GOTOOLCHAIN=local",
		"GOOS="+b.GOHOSTOS, "GOARCH="+b.GOHOSTARCH)
	return collectLess(command)
}

func (b *build) hostExe() string {
	if b.GOHOSTOS == "windows" {
		return ".exe"
	}
	return ""
}
