#!/usr/bin/env escript
%% SPDX-License-Identifier: Apache-2.0
%% Asks the schema library of an installed RabbitMQ about its keys. The script "run" beside this file is its only user.
%%
%%   schema.escript PLUGINS keys            prints a line for each key: its name and its types
%%   schema.escript PLUGINS defaults        prints a line for each default of each application, as a term
%%   schema.escript PLUGINS edges           prints a line for each key that takes 0, -1 or nothing: its name and that value
%%   schema.escript PLUGINS terms FILE...   writes FILE.config, the Erlang terms that RabbitMQ makes of each rabbitmq.conf;
%%                                          a file that RabbitMQ refuses gets none

main([Plugins, Command | Files]) ->
    logger:set_primary_config(level, none),
    code:add_paths(filelib:wildcard(Plugins ++ "/*/ebin")),
    Schema = cuttlefish_schema:files(filelib:wildcard(Plugins ++ "/*/priv/schema/*.schema")),
    run(Command, Schema, Files, Plugins).

run("keys", {_, Mappings, _}, [], _) ->
    [io:format("~s ~0p~n", [lists:join(".", cuttlefish_mapping:variable(M)), cuttlefish_mapping:datatype(M)])
     || M <- Mappings];
run("defaults", _, [], Plugins) ->
    [io:format("~0p~n", [{Name, [Default]}])
     || File <- filelib:wildcard(Plugins ++ "/{rabbit,amqp}*/ebin/*.app"),
        {ok, [{application, Name, Facts}]} <- [file:consult(File)],
        Default <- proplists:get_value(env, Facts, [])];
run("edges", {_, Mappings, Validators}, [], _) ->
    [io:format("~s ~s~n", [lists:join(".", cuttlefish_mapping:variable(M)), Text])
     || M <- Mappings, {Kinds, Text} <- [{[integer, bytesize], "0"}, {[integer], "-1"}, {[string, binary], ""}],
        lists:any(fun(Type) -> lists:member(Type, Kinds) andalso takes(M, Type, Text, Validators) end,
                  cuttlefish_mapping:datatype(M))];
run("terms", Schema, Files, _) ->
    [translate(Schema, File) || File <- Files].

takes(Mapping, Type, Text, Validators) ->
    Value = cuttlefish_datatypes:from_string(Text, Type),
    lists:all(fun(V) -> (catch (cuttlefish_validator:func(V))(Value)) =:= true end,
              cuttlefish_mapping:validators(Mapping, Validators)).

%% Only the mappings of the file's own terms are applied, so the defaults of other keys stay out of the result.
translate({Translations, Mappings, Validators}, File) ->
    Conf = cuttlefish_conf:file(File),
    Targets = [cuttlefish_mapping:mapping(M) || M <- Mappings, is_list(Conf), {Name, _} <- Conf,
               cuttlefish_variable:is_fuzzy_match(Name, cuttlefish_mapping:variable(M))],
    Own = {[T || T <- Translations, lists:member(cuttlefish_translation:mapping(T), Targets)],
           [M || M <- Mappings, is_needed(M, Targets)],
           Validators},
    case catch cuttlefish_generator:map(Own, Conf) of
        Terms when is_list(Terms) -> ok = file:write_file(File ++ ".config", io_lib:format("~p.~n", [Terms]));
        _ -> refused
    end.

is_needed(Mapping, Targets) ->
    lists:member(cuttlefish_mapping:mapping(Mapping), Targets).
