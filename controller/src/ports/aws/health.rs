//! A failed health check's output, or a warning, is a container's `reason` to Drydock's own clients. ECS leaves that empty, and so does this wire.

use drydock_model::task_definition::{HEALTH_CHECK_SAID, WARNING};
use drydock_proto::ecs::Task;
use drydock_requests::Response;

/// Leaves such reasons out of an answer.
pub(super) fn leave_out_words(response: &mut Response) {
    match response {
        Response::DescribeTasks(answer) => answer.tasks.iter_mut().for_each(leave_out),
        Response::RunTask(answer) => answer.tasks.iter_mut().for_each(leave_out),
        Response::StopTask(answer) => answer.task.iter_mut().for_each(leave_out),
        _ => {}
    }
}

fn leave_out(task: &mut Task) {
    for container in &mut task.containers {
        container.reason.take_if(|reason| reason.starts_with(HEALTH_CHECK_SAID) || reason.starts_with(WARNING));
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::ecs::{Container, DescribeTasksResponse, Task};
    use drydock_requests::Response;

    use super::leave_out_words;

    #[test]
    fn only_warnings_and_what_health_checks_say_are_left_out() {
        let reasons =
            ["health check exited with 1: 404", "OutOfMemoryError: Container killed due to memory usage", "Warning: x"];
        let container = |reason: &str| Container { reason: Some(reason.to_owned()), ..Container::default() };
        let task = Task { containers: reasons.map(container).into(), ..Task::default() };
        let answer = DescribeTasksResponse { tasks: vec![task], ..DescribeTasksResponse::default() };
        let mut response = Response::DescribeTasks(Box::new(answer));
        leave_out_words(&mut response);
        let Response::DescribeTasks(answer) = response else { panic!("the response has changed its type") };
        let left: Vec<_> = answer.tasks[0].containers.iter().map(|container| container.reason.as_deref()).collect();
        assert_eq!(left, [None, Some(reasons[1]), None]);
    }
}
