//! Blue/green deployments beside tasks that fail, and beside attempts that were given up (rule 2.3).

use crate::support::script::check;
use expect_test::expect;

/// Otherwise nobody could mend a service whose tasks fail (rule 2.3: only revisions beside the old one are reconciled).
#[test]
fn a_deployment_goes_on_where_the_old_revision_fails() {
    check(
        "
        instance 1@a
        service desired=1 strategy=BLUE_GREEN bake=0
        all RUNNING
        wait 40
        fail all
        fail all
        fail all
        deploy
        ",
        expect![[r#"
            instance 1@a
            service desired=1 strategy=BLUE_GREEN bake=0
                a d1 @1 PENDING
                ACTIVE d1 IN_PROGRESS SCALE_UP
                “has started 1 tasks: (task a).”
            all RUNNING
                a d1 @1 RUNNING
            wait 40
                ACTIVE d1 COMPLETED CLEAN_UP test=all production=all
                “(deployment d1) deployment completed.”
                “has reached a steady state.”
            fail all
                a d1 @1 STOPPED→STOPPED TaskFailedToStart
                b d1 @1 PENDING
                “has started 1 tasks: (task b).”
            fail all
                b d1 @1 STOPPED→STOPPED TaskFailedToStart
                ACTIVE d1 COMPLETED CLEAN_UP failed=1 test=all production=all
            fail all
            deploy
                c d2 @1 PENDING
                ACTIVE d2 IN_PROGRESS SCALE_UP
                “has started 1 tasks: (task c).”
        "#]],
    );
}

/// Each attempt would keep its tasks until the last one's are there, which then find no room.
#[test]
fn attempts_that_were_given_up_keep_no_more_tasks_than_the_service_wants() {
    check(
        "
        instance 1@a
        service desired=4 strategy=BLUE_GREEN bake=0
        all RUNNING
        deploy
        all RUNNING
        deploy
        all RUNNING
        scale 1
        ",
        expect![[r#"
            instance 1@a
            service desired=4 strategy=BLUE_GREEN bake=0
                a d1 @1 PENDING
                b d1 @1 PENDING
                c d1 @1 PENDING
                d d1 @1 PENDING
                ACTIVE d1 IN_PROGRESS SCALE_UP
                “has started 4 tasks: (task a) (task b) (task c) (task d).”
            all RUNNING
                a d1 @1 RUNNING
                b d1 @1 RUNNING
                c d1 @1 RUNNING
                d d1 @1 RUNNING
            deploy
                e d2 @1 PENDING
                f d2 @1 PENDING
                g d2 @1 PENDING
                h d2 @1 PENDING
                ACTIVE d2 IN_PROGRESS SCALE_UP
                “has started 4 tasks: (task e) (task f) (task g) (task h).”
            all RUNNING
                e d2 @1 RUNNING
                f d2 @1 RUNNING
                g d2 @1 RUNNING
                h d2 @1 RUNNING
            deploy
                e d2 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                f d2 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                g d2 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                h d2 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                i d3 @1 PENDING
                j d3 @1 PENDING
                k d3 @1 PENDING
                l d3 @1 PENDING
                ACTIVE d3 IN_PROGRESS SCALE_UP
                “has stopped 4 running tasks: (task e) (task f) (task g) (task h).”
                “has started 4 tasks: (task i) (task j) (task k) (task l).”
            all RUNNING
                i d3 @1 RUNNING
                j d3 @1 RUNNING
                k d3 @1 RUNNING
                l d3 @1 RUNNING
            scale 1
                b d1 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                c d1 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                d d1 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                j d3 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                k d3 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                l d3 @1 RUNNING→STOPPED ServiceSchedulerInitiated
                “has stopped 6 running tasks: (task b) (task c) (task d) (task j) (task k) (task l).”
        "#]],
    );
}

#[test]
fn the_circuit_breaker_rolls_back_a_green_side_that_never_starts() {
    check(
        "
        instance 1@a
        service desired=1 strategy=BLUE_GREEN bake=1 breaker=rollback threshold=COUNT:2
        all RUNNING
        wait 40
        deploy
        fail b
        wait 5
        fail c
        wait 60
        ",
        expect![[r#"
            instance 1@a
            service desired=1 strategy=BLUE_GREEN bake=1 breaker=rollback threshold=COUNT:2
                a d1 @1 PENDING
                ACTIVE d1 IN_PROGRESS SCALE_UP breaker=0/2 MONITORING
                “has started 1 tasks: (task a).”
            all RUNNING
                a d1 @1 RUNNING
            wait 40
                ACTIVE d1 COMPLETED CLEAN_UP breaker=0/2 MONITORING_COMPLETE test=all production=all
                “(deployment d1) deployment completed.”
                “has reached a steady state.”
            deploy
                b d2 @1 PENDING
                ACTIVE d2 IN_PROGRESS SCALE_UP breaker=0/2 MONITORING
                “has started 1 tasks: (task b).”
            fail b
                b d2 @1 STOPPED→STOPPED TaskFailedToStart
                ACTIVE d2 IN_PROGRESS SCALE_UP failed=1 breaker=1/2 MONITORING
            wait 5
                c d2 @1 PENDING
                “has started 1 tasks: (task c).”
            fail c
                c d2 @1 STOPPED→STOPPED TaskFailedToStart
                ACTIVE d1 COMPLETED CLEAN_UP breaker=0/2 MONITORING_COMPLETE d2 ROLLBACK_SUCCESSFUL
                “(deployment d2) deployment failed: tasks failed to start.”
                “could not launch 1 tasks for deployment d2.”
                “rolling back to deployment d1.”
                “(deployment d1) deployment completed.”
                “has reached a steady state.”
            wait 60
        "#]],
    );
}

#[test]
fn the_circuit_breaker_without_rollback_leaves_the_traffic_with_blue() {
    check(
        "
        instance 1@a
        service desired=1 strategy=BLUE_GREEN bake=1 breaker=on threshold=COUNT:1
        all RUNNING
        wait 40
        deploy
        fail b
        wait 3600
        ",
        expect![[r#"
            instance 1@a
            service desired=1 strategy=BLUE_GREEN bake=1 breaker=on threshold=COUNT:1
                a d1 @1 PENDING
                ACTIVE d1 IN_PROGRESS SCALE_UP breaker=0/1 MONITORING
                “has started 1 tasks: (task a).”
            all RUNNING
                a d1 @1 RUNNING
            wait 40
                ACTIVE d1 COMPLETED CLEAN_UP breaker=0/1 MONITORING_COMPLETE test=all production=all
                “(deployment d1) deployment completed.”
                “has reached a steady state.”
            deploy
                b d2 @1 PENDING
                ACTIVE d2 IN_PROGRESS SCALE_UP breaker=0/1 MONITORING
                “has started 1 tasks: (task b).”
            fail b
                b d2 @1 STOPPED→STOPPED TaskFailedToStart
                ACTIVE d2 FAILED SCALE_UP failed=1 breaker=1/1 TRIGGERED d2 STOPPED
                “(deployment d2) deployment failed: tasks failed to start.”
                “could not launch 1 tasks for deployment d2.”
                “(deployment d2) is stopped. No tasks of it are started until there is a new deployment.”
            wait 3600
        "#]],
    );
}
