//go:build fencepost_integration && unix

package confirming_test

// The code of the page. Readers copy it, so it imports only the standard library.

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func post(app http.Handler, path string) (status int) {
	answer := httptest.NewRecorder()
	app.ServeHTTP(answer, httptest.NewRequest("POST", path, nil))
	return answer.Code
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestCouponIsRedeemedOnce(t *testing.T) {
	app, db := startApp(t)
	lock, err := db.Begin()
	must(t, err)
	defer lock.Rollback()
	_, err = lock.Exec("lock table coupons in share mode") // blocks writes, but not reads
	must(t, err)

	statuses := make(chan int, 2)
	for range 2 {
		go func() { statuses <- post(app, "/coupons/book") }()
	}
	deadline := time.Now().Add(10 * time.Second)
	for waiting := 0; waiting < 2 && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
		must(t, lock.QueryRow("select count(*) from pg_locks where not granted").Scan(&waiting))
	}
	must(t, lock.Rollback())

	got := [2]int{<-statuses, <-statuses}
	if got != [2]int{200, 409} && got != [2]int{409, 200} {
		t.Errorf("got the statuses %v, want one 200 and one 409", got)
	}
}

func TestRetryCreditsThePayment(t *testing.T) {
	app, db := startApp(t)
	_, err := db.Exec(`
		create function fail() returns trigger language plpgsql as $$ begin raise 'injected'; end $$;
		create trigger fail before update on account for each row execute function fail()`)
	must(t, err)
	if status := post(app, "/payments/17"); status != 500 {
		t.Fatalf("the failed write got the status %d, want 500", status)
	}

	_, err = db.Exec("drop function fail cascade") // and its trigger
	must(t, err)
	status := post(app, "/payments/17")
	var balance int
	must(t, db.QueryRow("select balance from account").Scan(&balance))
	if status != 200 || balance != 100 {
		t.Errorf("the retry got the status %d and left a balance of %d, want 200 and 100", status, balance)
	}
}
