//! Plays the recorded cases that need real processes, through boto3. `tests/recordings` plays the others in virtual time.

use std::path::Path;

use anyhow::{Result, ensure};
use drydock_recordings::{CASES, Case, Library, Need, Process, Runtime, judge};
use drydock_tests::stage::Stage;

/// The cases mostly wait, so several clusters play them side by side.
const SIMULATED_CLUSTERS: usize = 4;

fn play(library: &Library, cases: &[&Case], runtime: Runtime) -> Result<()> {
    ensure!(!cases.is_empty(), "there are no such cases");
    let python = drydock_tests::provided("DRYDOCK_TEST_PYTHON")?;
    let mut account = Process::start(Path::new(&python), &drydock_tests::binary(), runtime)?;
    let mut problems = Vec::new();
    for case in cases {
        account.reset()?;
        problems.extend(judge(library, case, &mut account));
    }
    ensure!(problems.is_empty(), "{} cases fail:\n{}", problems.len(), problems.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs pytest, namespaces"]
async fn recorded_behaviour_of_roles_and_account_settings() -> Result<()> {
    let (_stage, library) = (Stage::share(false).await?, Library::read(CASES)?);
    let is_chosen = |case: &&Case| case.file.ends_with("ecs/access.txt") || case.file.ends_with("ecs/account.txt");
    play(&library, &library.cases.iter().filter(is_chosen).collect::<Vec<_>>(), Runtime::Simulated)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs pytest, namespaces"]
async fn recorded_behaviour_of_the_ports() -> Result<()> {
    let (_stage, library) = (Stage::share(false).await?, Library::read(CASES)?);
    let cases: Vec<&Case> = library.cases.iter().filter(|case| case.need == Need::Process).collect();
    let share = |first: usize| cases.iter().copied().skip(first).step_by(SIMULATED_CLUSTERS).collect::<Vec<_>>();
    std::thread::scope(|scope| {
        let (library, share) = (&library, &share);
        let start = |first| scope.spawn(move || play(library, &share(first), Runtime::Simulated));
        let players: Vec<_> = (0..SIMULATED_CLUSTERS).map(start).collect();
        players.into_iter().try_for_each(|player| player.join().expect("a player has panicked"))
    })
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs pytest, docker, dockerd"]
async fn recorded_behaviour_of_containers() -> Result<()> {
    let (_stage, library) = (Stage::share(true).await?, Library::read(CASES)?);
    play(&library, &library.cases.iter().filter(|case| case.need == Need::Docker).collect::<Vec<_>>(), Runtime::Docker)
}
