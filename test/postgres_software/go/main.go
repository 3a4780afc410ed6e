// pgx, unmodified: rows are written until the standard input ends. e2e_postgres_software.py runs it.
//
// usage: software HERE THERE SECTION...   (each a node's address)
package main

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/jackc/pgx/v5/stdlib"

	"software/participant"
)

var finished atomic.Bool

func run(here, there string) (string, error) {
	ctx := context.Background()
	at := func(host string) string {
		return fmt.Sprintf("postgres://postgres@%s/postgres?connect_timeout=60", host)
	}
	pool, err := pgxpool.New(ctx, at(here))
	if err != nil {
		return "", err
	}
	defer pool.Close()
	if _, err := pool.Exec(ctx, "CREATE TABLE reading (id int8 PRIMARY KEY, value float8, taken date, tags text[])"); err != nil {
		return "", err
	}
	rows := [][]any{}
	for i := -100; i < 0; i++ {
		rows = append(rows, []any{int64(i), float64(i) / 4, time.Date(2024, 2, 29, 0, 0, 0, 0, time.UTC), []string{"copied"}})
	}
	copied, err := pool.CopyFrom(ctx, pgx.Identifier{"reading"}, []string{"id", "value", "taken", "tags"}, pgx.CopyFromRows(rows))
	if err != nil || copied != 100 {
		return "", fmt.Errorf("copied %d: %w", copied, err)
	}
	done, refused := int64(0), []string{}
	for i := 0; !finished.Load() || i < 20; i++ {
		batch := &pgx.Batch{}
		batch.Queue("INSERT INTO reading (id, value) VALUES ($1, $2)", i, float64(i)/4)
		batch.Queue("SELECT value FROM reading WHERE id = $1", i)
		results := pool.SendBatch(ctx, batch)
		_, err := results.Exec()
		value := 0.0
		if err == nil {
			err = results.QueryRow().Scan(&value)
		}
		if closed := results.Close(); err == nil {
			err = closed
		}
		if err != nil {
			refused = append(refused, err.Error())
		} else if value != float64(i)/4 {
			return "", fmt.Errorf("%d reads %f", i, value)
		} else {
			done++
		}
		if i == 10 {
			fmt.Println("ready pgx")
		}
		time.Sleep(50 * time.Millisecond)
	}
	other, err := pgx.Connect(ctx, at(there))
	if err != nil {
		return "", err
	}
	defer other.Close(ctx)
	count := int64(0)
	if err := other.QueryRow(ctx, "SELECT count(*) FROM reading WHERE id >= 0").Scan(&count); err != nil {
		return "", err
	}
	summary := fmt.Sprintf("%d done, refused: %d %.300v", done, len(refused), refused)
	if count < done || count > done+int64(len(refused)) || done <= int64(len(refused)) {
		return "", fmt.Errorf("%d rows: %s", count, summary)
	}
	return summary, nil
}

// takesPart is a service of sagas that is asked for everything twice at once, late and too late.
func takesPart(here string) (string, error) {
	ctx := context.Background()
	db, err := sql.Open("pgx", fmt.Sprintf("postgres://postgres@%s/postgres?connect_timeout=60", here))
	if err == nil {
		err = participant.Prepare(ctx, db)
	}
	if err == nil {
		_, err = db.Exec("CREATE TABLE seats (amount int); INSERT INTO seats VALUES (5)")
	}
	if err != nil {
		return "", err
	}
	defer db.Close()
	change := func(tx *sql.Tx, by int) (left int, err error) {
		err = tx.QueryRow("UPDATE seats SET amount = amount + $1 RETURNING amount", by).Scan(&left)
		if err == nil && left < 0 {
			err = participant.Refused("too few")
		}
		return
	}
	for _, asked := range []struct {
		key, epoch string
		amount     int
		answer     string
	}{{"take/do", "1", 2, "200 3"}, {"take/do", "1", 2, "200 3"}, {"more/do", "1", 9, `409 {"error":"too few"}`},
		{"take/undo", "2", 2, "200 {}"}, {"take/do", "1", 2, "412"}, {"late/undo", "1", 1, "200 {}"}, {"late/do", "1", 1, "409"},
		{"no step", "1", 1, "400"}, {"rest/do", "1", 5, "200 0"}} {
		header := http.Header{"Idempotency-Key": {`"go/7/` + asked.key + `"`}, "Coterie-Epoch": {asked.epoch}}
		step := participant.Step{
			Do:   func(tx *sql.Tx) (any, error) { return change(tx, -asked.amount) },
			Undo: func(tx *sql.Tx) error { _, err := change(tx, asked.amount); return err }}
		answers := make(chan string)
		for range 2 {
			go func() {
				status, body, err := participant.Answer(ctx, db, header, step)
				answers <- fmt.Sprint(status, " ", string(body), " ", err)
			}()
		}
		if one, two := <-answers, <-answers; one != two || !strings.HasPrefix(one, asked.answer+" ") {
			return "", fmt.Errorf("%v: %s, %s", asked, one, two)
		}
		status, _, err := participant.Happened(ctx, db, header)
		if done := strings.HasSuffix(asked.key, "/do") && strings.HasPrefix(asked.answer, "200"); err != nil || done != (status == 200) {
			return "", fmt.Errorf("%v has happened: %d, %v", asked, status, err)
		}
	}
	fmt.Println("ready go_participant")
	return "what comes twice, late or too late", nil
}

func report(section, what string, err error) {
	if err != nil {
		fmt.Println("FAILED", section, strings.Join(strings.Fields(err.Error()), " "))
		return
	}
	fmt.Println("ok", section, strings.Join(strings.Fields(what), " "))
}

func main() {
	go func() {
		io.Copy(io.Discard, os.Stdin)
		finished.Store(true)
	}()
	what, err := takesPart(os.Args[1])
	report("go_participant", what, err)
	what, err = run(os.Args[1], os.Args[2])
	report("pgx", what, err)
}
